"""What the operator holds: keys files, the unseal Secret, and the keys of seals."""

import json
import os
from pathlib import Path

from script import Transcript
from seals import Seal, Shares
from servers import Servers
from verdicts import retry


class Holdings:
    """The files in the operator's directory.

    `habit` says how baoctl gets the shares: always from a `file`, from the `secret` where that has
    them, or as `secret-only` from a Secret of which the operator has made no copy.
    """

    def __init__(self, directory: Path, habit: str, transcript: Transcript) -> None:
        self.directory = directory
        self.habit = habit
        self.transcript = transcript
        self.secret = directory / "prod" / "secrets" / "openbao-unseal.json"
        self.file: Path | None = None
        # Each set that has been in force, oldest first: snapshots of its time need it.
        self.sets: list[Shares] = []
        self.count = 0

    def make_path(self, stem: str, suffix: str) -> Path:
        self.count += 1
        return self.directory / f"{stem}-{self.count}.{suffix}"

    def write(self, stem: str, suffix: str, content: bytes) -> Path:
        path = self.make_path(stem, suffix)
        path.touch(0o600)
        path.write_bytes(content)
        return path

    def remember(self, shares: Shares) -> Shares:
        if shares.values and shares not in self.sets:
            self.sets.append(shares)
            self.transcript.secrets.update(shares.values)
        return shares

    def copy_shares(self, shares: Shares) -> Path:
        return self.write("keys", "json", shares.format_file().encode())

    def read_secret(self) -> list[str]:
        return json.loads(self.secret.read_text()).get("unseal-key", "").split()

    def write_secret(self, values: tuple[str, ...]) -> None:
        secret = json.loads(self.secret.read_text()) | {"unseal-key": "\n".join(values)}
        self.secret.write_text(json.dumps(secret))

    def replace_shares(self, old: Shares, new: Shares, seal: Seal) -> None:
        """Puts the old shares in a safe, and the new ones in the keys file and the Secret."""
        self.write("safe", "json", old.format_file().encode())
        self.remember(new)
        if not new.values:
            self.file = None
        elif self.file:
            self.file.write_text(new.format_file())
        else:
            self.file = self.copy_shares(new)
        self.write_secret(new.values if seal.kind == "shamir" else ())

    def make_flags(self, shares: Shares) -> list[str]:
        """Returns the flags by which a new command gets the shares."""
        if not self.file or self.habit != "file" and shares.are_in(self.secret.read_text()):
            return []
        return ["--keys-file", str(self.file)]

    def move_file(self) -> None:
        if self.file:
            self.file = self.file.rename(self.make_path("moved", "json"))

    def read_all(self) -> list[str]:
        """Returns the text of each file in which the operator would search for shares."""
        files = [self.secret, *(it for it in self.directory.iterdir() if it.is_file())]
        return [it.read_text(errors="replace") for it in files if ".snap" not in it.name]

    def make_static_seal(self) -> Seal:
        key = os.urandom(16).hex()
        self.transcript.secrets.add(key)
        file = self.write("static", "key", key.encode())
        options = f'current_key_id = "{file.stem}"\n  current_key = "file://{file}"'
        return Seal("static", f'seal "static" {{\n  {options}\n}}\n', key.encode())

    def make_transit_seal(self, unsealer: Servers) -> Seal:
        body = {"period": "768h"}
        made = retry(lambda: unsealer.call_leader("PUT", "auth/token/create-orphan", body))
        token = made["auth"]["client_token"]
        self.transcript.secrets.add(token)
        file = self.write("transit", "token", token.encode())
        retry(lambda: unsealer.call_leader("PUT", f"transit/keys/{file.stem}", {}))
        options = {
            "address": f"http://127.0.0.1:{unsealer.ports['openbao-0']}",
            "token": f"file://{file}",
            "mount_path": "transit/",
            "key_name": file.stem,
        }
        lines = "".join(f'  {name} = "{value}"\n' for name, value in options.items())
        return Seal("transit", f'seal "transit" {{\n{lines}}}\n', file.stem.encode(), unsealer)
