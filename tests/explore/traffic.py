"""The client that changes data all the time, and the reader of its changes in a store."""

import gzip
import json
import random
import re
import threading
from typing import Any

from bolt import read_store
from ledger import Contents, Ledger
from offline import Closed, Store, read_fields, read_snapshot
from servers import Servers
from verdicts import NotYet, require

# Seconds between two changes.
PACE = 0.15
# Names of each kind that are in use at a time, and changes after which one is left alone.
SLOTS, CHANGES = 4, 5
# The weights of the kinds that cost a server most. The others have 1.
RARE = {"policy": 0.5, "mount": 0.3, "namespace": 0.15}


def read_contents(entries: dict[str, bytes]) -> Contents:
    """Finds what the client has made among decrypted entries."""
    contents, current, versions = {}, {}, set()
    for path, value in entries.items():
        if found := re.fullmatch(r"logical/[^/]+/(explore-\w+-\d+)", path):
            contents[found[1]] = json.loads(value)["value"]
        elif re.fullmatch(r"core/(mounts|namespaces)(/[^/]+)?", path):
            contents |= dict.fromkeys(list_paths(value), "present")
        elif found := re.fullmatch(r"sys/policy/(explore-[\w-]+)", path):
            contents[found[1]] = json.loads(value)["Raw"].split('"')[1]
        elif b"explore-" not in value:
            continue
        elif re.match(r"logical/[^/]+/policy/explore-", path):
            keys = json.loads(value)["keys"].values()
            contents |= {name_version(key): "present" for key in keys}
        elif re.match(r"logical/[^/]+/[^/]+/metadata/", path):
            fields = read_fields(value)
            current[fields[1].decode()] = fields.get(3, b"").decode()
        elif re.match(r"logical/[^/]+/[^/]+/versions/", path):
            data = json.loads(read_fields(value)[1])
            versions.add((data["name"], data["value"]))
        elif path.startswith("sys/token/id/") and (token := json.loads(value))["num_uses"] >= 0:
            contents[token["meta"]["name"]] = "valid"
    return contents | dict(current.items() & versions)


def list_paths(entry: bytes) -> list[str]:
    """Lists the client's mounts or namespaces in a row or a table, but none that is removed."""
    # A storage without transactions has one compressed table.
    table = json.loads(gzip.decompress(entry[1:]) if entry.startswith(b"G") else entry)
    rows = (it for it in table.get("entries", [table]) if not it.get("tainted"))
    return [it["path"].rstrip("/") for it in rows if it["path"].startswith("explore-")]


def name_version(key: dict[str, str]) -> str:
    """Names a version of a transit key by its public half: its number recurs after a rollback."""
    return f"transit-key-{key['public_key'][:12]}"


def fetch_store(servers: Servers, member: str, marker: str) -> tuple[Store, bytes | None]:
    """Returns the member's own store once that has the marker, and its snapshot if it gives one."""

    def fetch() -> tuple[Store, bytes | None]:
        status, snapshot = servers.send(member, "GET", "sys/storage/raft/snapshot")
        if status not in (200, 307):
            raise NotYet(f"{member} gives no snapshot: {status} {snapshot[:300]!r}")
        try:
            # A standby that does not read leaves snapshots to the leader.
            file = servers.node(member) / "data" / "vault.db"
            store = read_snapshot(snapshot) if status == 200 else read_store(file)
        except Closed as error:
            raise NotYet(f"the store of {member}: {error}") from None
        if not any(name.endswith(f"/{marker}") for name in store.entries):
            raise NotYet(f"{member} lacks the last write")
        return store, snapshot if status == 200 else None

    return require("replicates", fetch)


class Client:
    """Makes one change after the other, each through any member. Holding `lock` pauses it."""

    def __init__(self, servers: Servers, seed: int, adds_namespaces: bool) -> None:
        self.servers = servers
        self.adds_namespaces = adds_namespaces
        self.random = random.Random(f"{seed}/client")
        self.ledger = Ledger()
        self.lock = threading.Lock()
        self.count = 0
        # By kind and slot: the name in use, and its number of changes.
        self.slots: dict[tuple[str, int], tuple[str, int]] = {}
        self.accessors: dict[str, str] = {}
        self.has_ended = threading.Event()
        self.error: Exception | None = None
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def end(self) -> None:
        self.has_ended.set()
        self.thread.join()

    def run(self) -> None:
        try:
            while not self.has_ended.wait(PACE):
                with self.lock:
                    if member := self.choose_member():
                        self.change(member)
        except (KeyError, TypeError, ValueError) as error:
            self.error = error

    def choose_member(self) -> str | None:
        """Returns a member that a load balancer would send requests to."""
        members = list(self.servers.ports)
        for member in self.random.sample(members, len(members)):
            # During a seal migration even the leader may answer 500.
            if self.servers.send(member, "GET", "sys/health")[0] in (200, 429, 500):
                return member
        return None

    def is_on_raft(self, member: str) -> bool:
        return b'"raft"' in self.servers.send(member, "GET", "sys/seal-status")[1]

    def make_name(self, kind: str) -> str:
        self.count += 1
        return f"explore-{kind}-{self.count}"

    def change(self, member: str) -> None:
        changes = {
            "plain": self.overwrite_or_delete,
            "versioned": self.check_and_set,
            "token": self.create_or_revoke,
            "transit": self.rotate,
            "policy": self.write_or_delete_policy,
            "mount": self.mount_or_unmount,
        }
        # Most runbooks refuse a source that has one.
        if self.adds_namespaces and self.is_on_raft(member):
            changes["namespace"] = self.add_or_remove_namespace
        [kind] = self.random.choices(list(changes), [RARE.get(it, 1) for it in changes])
        slot = (kind, self.random.randrange(SLOTS))
        name, done = self.slots.pop(slot, None) or (self.make_name(kind), 0)
        try:
            changes[kind](member, name, done)
        except NotYet:
            return
        if done + 1 < (2 if kind in ("token", "mount", "namespace") else CHANGES):
            self.slots[slot] = (name, done + 1)

    def record(self, name: str, value: str | None, *request: Any) -> Any:
        """Sends a request that gives `name` this value."""
        try:
            answer = self.servers.call(*request)
        except NotYet:
            self.ledger.leave_unanswered(name, value)
            raise
        self.ledger.acknowledge(name, value)
        return answer

    def overwrite_or_delete(self, member: str, name: str, done: int) -> None:
        if done and self.random.random() < 0.3:
            self.record(name, None, member, "DELETE", f"legacy/{name}")
        else:
            self.record(name, str(done), member, "PUT", f"legacy/{name}", {"value": str(done)})

    def check_and_set(self, member: str, name: str, done: int) -> None:
        value = str(done + 1)
        body = {"options": {"cas": done}, "data": {"name": name, "value": value}}
        self.record(name, value, member, "PUT", f"secret/data/{name}", body)

    def create_or_revoke(self, member: str, name: str, done: int) -> None:
        if done:
            # A standby that lags behind answers 200 to this, and revokes nothing.
            leader, body = self.servers.find_leader(), {"accessor": self.accessors.pop(name)}
            if self.servers.send(leader, "PUT", "auth/token/revoke-accessor", body)[0] == 204:
                self.ledger.acknowledge(name, None)
            else:
                self.ledger.leave_unanswered(name, None)
        else:
            token = {"policies": ["default"], "ttl": "240h", "meta": {"name": name}}
            answer = self.record(name, "valid", member, "PUT", "auth/token/create-orphan", token)
            self.accessors[name] = answer["auth"]["accessor"]

    def rotate(self, member: str, name: str, done: int) -> None:
        path, body = (f"{name}/rotate", {}) if done else (name, {"type": "ed25519"})
        key = self.servers.call(member, "PUT", f"transit/keys/{path}", body)["data"]
        self.ledger.acknowledge(name_version(key["keys"][str(key["latest_version"])]), "present")

    def write_or_delete_policy(self, member: str, name: str, done: int) -> None:
        path, value = f"sys/policies/acl/{name}", f"legacy/{done}"
        if done + 1 == CHANGES:
            self.record(name, None, member, "DELETE", path)
        else:
            rules = f'path "{value}" {{ capabilities = ["read"] }}'
            self.record(name, value, member, "PUT", path, {"policy": rules})

    def mount_or_unmount(self, member: str, name: str, done: int) -> None:
        self.add_or_remove(member, name, "sys/mounts", None if done else {"type": "kv"})

    def add_or_remove_namespace(self, member: str, name: str, done: int) -> None:
        self.add_or_remove(member, name, "sys/namespaces", None if done else {})

    def add_or_remove(self, member: str, name: str, table: str, row: dict[str, str] | None) -> None:
        if row is None:
            self.record(name, None, member, "DELETE", f"{table}/{name}")
        else:
            self.record(name, "present", member, "PUT", f"{table}/{name}", row)

    def write_marker(self) -> str:
        """Writes a secret while the client is paused. A member that has it has all before it."""

        def write() -> str:
            name, leader = self.make_name("marker"), self.servers.find_leader()
            self.record(name, "0", leader, "PUT", f"legacy/{name}", {"value": "0"})
            return name

        return require("serves", write)
