"""Shares and seals: what opens the data."""

import base64
import json
from dataclasses import dataclass, field
from functools import reduce
from operator import xor

from offline import Closed, decrypt, read_fields
from servers import Servers
from verdicts import Inconclusive, NotYet, retry


def multiply(a: int, b: int) -> int:
    """Multiplies in GF(2^8), with the polynomial of AES."""
    product = 0
    for bit in range(8):
        product ^= a * (b >> bit & 1)
        a = a << 1 ^ (0x11B if a & 128 else 0)
    return product


def divide(a: int, b: int) -> int:
    return next(it for it in range(256) if multiply(it, b) == a)


@dataclass(frozen=True)
class Shares:
    """A set of unseal or recovery keys, in base64."""

    values: tuple[str, ...] = field(default=(), repr=False)
    threshold: int = 0

    def combine(self) -> bytes:
        parts = [base64.b64decode(it) for it in self.values[: self.threshold]]
        if len(parts) == 1:
            return parts[0]
        xs = [it[-1] for it in parts]
        weights = [reduce(multiply, (divide(o, o ^ x) for o in xs if o != x)) for x in xs]
        columns = zip(*(it[:-1] for it in parts), strict=True)
        return bytes(reduce(xor, map(multiply, column, weights)) for column in columns)

    def unwrap(self, blob: bytes) -> bytes:
        data = read_fields(blob).get(1, b"")
        return decrypt(self.combine(), data[:12], data[12:])

    def are_in(self, text: str) -> bool:
        """True if the text has enough of them."""
        return sum(it in text for it in self.values) >= self.threshold

    def format_file(self) -> str:
        return json.dumps({"unseal_keys_b64": self.values})


@dataclass(frozen=True)
class Seal:
    """A seal with its stanza. `key` is a static key, or the name of one at `unsealer`."""

    kind: str = "shamir"
    stanza: str = ""
    key: bytes = field(default=b"", repr=False)
    unsealer: Servers | None = None

    def unwrap(self, blob: bytes) -> bytes:
        fields = read_fields(blob)
        if not self.unsealer:
            return decrypt(self.key, fields.get(2, b""), fields.get(1, b""))
        unsealer, path = self.unsealer, f"transit/decrypt/{self.key.decode()}"
        body = {"ciphertext": fields.get(1, b"").decode(errors="replace")}

        def ask() -> bytes:
            status, answer = unsealer.send("openbao-0", "POST", path, body)
            if status == 400:
                raise Closed("")
            if status != 200:
                raise NotYet(f"the transit server answers {status}")
            return base64.b64decode(json.loads(answer)["data"]["plaintext"])

        try:
            return retry(ask)
        except NotYet as error:
            raise Inconclusive(str(error)) from None
