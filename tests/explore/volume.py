"""The volume and the configuration of one server that baoctl knows only by `--config`."""

import contextlib
import http.client
import json
import shutil
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

from script import Transcript
from servers import OLD_VERSION, PROGRAMS
from verdicts import PATIENCE, Inconclusive, NotYet, retry

BAO = PROGRAMS / OLD_VERSION / "bao"
# Above the ports of baoctl's local servers, and below those of outgoing connections.
PORTS = range(30_000, 32_700, 2)


class Unserved(Exception):
    """The server has started as it is configured, and serves no client."""


class Empty(Unserved):
    """It has found no data."""


def find_ports() -> int:
    """Returns the first of two free ports."""
    for port in Random().sample(PORTS, 50):
        with contextlib.suppress(OSError), contextlib.ExitStack() as sockets:
            for it in (port, port + 1):
                sockets.enter_context(socket.create_server(("127.0.0.1", it)))
            return port
    raise Inconclusive("there are no free ports")


class Volume:
    """A server that the explorer starts and stops, and the writes that it has acknowledged."""

    def __init__(self, directory: Path, transcript: Transcript) -> None:
        self.directory = directory
        self.transcript = transcript
        self.data = directory / "data"
        self.config = directory / "config.hcl"
        self.keys = directory / "keys.json"
        self.log = directory / "explorer" / "server.log"
        self.port = find_ports()
        self.token = self.share = ""
        self.writes = 0
        # The acknowledged writes that the next start must serve.
        self.owed: set[str] = set()

    def create(self) -> None:
        """Initialises the server on file storage, writes a secret, and stops it."""
        self.data.mkdir()
        self.configure("file")
        with self.run():
            keys = self.initialise()
            self.token, self.share = keys["root_token"], keys["keys_base64"][0]
            self.transcript.secrets |= {self.token, self.share}
            self.keys.write_text(json.dumps({"unseal_keys_b64": [self.share]}))
            self.unseal(PATIENCE)
            self.call("POST", "sys/mounts/app", {"type": "kv"})
            self.write()

    def format_storage(self, stanza: str, storage: str) -> str:
        raft = '  node_id = "openbao"\n  performance_multiplier = "1"\n' * (storage == "raft")
        return f'{stanza} "{storage}" {{\n  path = "{self.data}"\n{raft}}}\n'

    def format_cluster_address(self) -> str:
        return f'cluster_addr = "https://127.0.0.1:{self.port + 1}"\n'

    def configure(self, storage: str) -> None:
        """Writes the configuration as the operator has it from before the move, or from the guide."""
        addresses = f'api_addr = "http://127.0.0.1:{self.port}"\n{self.format_cluster_address()}'
        listener = (
            f'listener "tcp" {{\n  address = "127.0.0.1:{self.port}"\n'
            f'  cluster_address = "127.0.0.1:{self.port + 1}"\n  tls_disable = true\n}}\n'
        )
        stanza = self.format_storage("storage", storage)
        self.config.write_text(addresses * (storage == "raft") + stanza + listener)

    @property
    def storage(self) -> str:
        return "raft" if 'storage "raft"' in self.config.read_text() else "file"

    def send(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """Sends one request. The status is 0 if no answer came."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        try:
            data = None if body is None else json.dumps(body)
            connection.request(method, f"/v1/{path}", data, {"X-Vault-Token": self.token})
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read() or "{}")
        except (OSError, http.client.HTTPException) as error:
            return 0, str(error)
        finally:
            connection.close()

    def call(self, method: str, path: str, body: Any = None) -> Any:
        status, answer = self.send(method, path, body)
        if status not in (200, 204):
            raise NotYet(f"{method} {path}: {status or 'no answer'} {answer}")
        return answer

    @contextlib.contextmanager
    def run(self) -> Iterator[None]:
        """Runs the server as it is configured, or raises `Unserved`."""
        with self.log.open("wb") as log:
            words = [BAO, "server", f"-config={self.config}"]
            server = subprocess.Popen(
                words, env={}, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

        def await_answer() -> None:
            has_ended, text = server.poll() is not None, self.log.read_text(errors="replace")
            if "address already in use" in text:
                raise Inconclusive("another program has taken the server's port")
            if has_ended or "storage migration" in text:
                last = [it for it in text.splitlines() if it.strip() and "[INFO]" not in it][-1:]
                raise Unserved(f"it does not start: {''.join(last)[:200]}")
            self.call("GET", "sys/seal-status")

        try:
            retry(await_answer)
            yield
        finally:
            server.kill()
            server.wait()

    def initialise(self) -> Any:
        return self.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})

    def unseal(self, seconds: float) -> None:
        """Unseals the running server and waits until it is active, or raises `Unserved`."""
        if not self.call("GET", "sys/seal-status")["initialized"]:
            raise Empty("it starts empty, and anyone can initialise it")
        try:
            self.call("PUT", "sys/unseal", {"key": self.share})
            retry(lambda: self.call("GET", "sys/health"), seconds)
        except NotYet as error:
            raise Unserved(f"it does not become active: {str(error)[:200]}") from None

    def write(self) -> None:
        self.writes += 1
        name = f"marker-{self.writes:03}"
        self.call("PUT", f"app/{name}", {"value": name})
        self.owed.add(name)
        self.transcript.add_note(f"the server acknowledges {name} on {self.storage}")

    def list_missing(self) -> list[str]:
        """Returns what the running server owes, and does not serve."""
        return [it for it in sorted(self.owed) if self.send("GET", f"app/{it}")[0] != 200]

    def list_stored(self) -> set[str]:
        """Returns the owed writes that the Raft store has. The names of entries are plain text."""
        store = self.data / "vault.db"
        pages = store.read_bytes() if store.is_file() else b""
        return {it for it in self.owed if f"/{it}".encode() in pages}

    def list_filed(self) -> set[str]:
        """Returns the owed writes that are files of file storage, also behind the fence."""
        found = [*self.data.glob("logical/*/_*"), *self.data.glob("file-aside/logical/*/_*")]
        return {it.name[1:] for it in found} & self.owed


def remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
