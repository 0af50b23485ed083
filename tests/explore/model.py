"""The checks after each step. Only `check_restore` asks baoctl for its verdict."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ledger import Contents
from offline import (
    RECOVERY_KEY,
    SEAL_KEY,
    STORED_KEYS,
    Closed,
    Store,
    read_directory,
)
from traffic import fetch_store, read_contents
from verdicts import NotYet, Violation, require
from world import Backup, World


def check(world: World, number: int) -> list[Violation]:
    """Returns the violations after which a seed can continue, and raises the others."""
    with world.traffic.lock:
        if world.traffic.error:
            raise world.traffic.error
        require("serves", lambda: check_members(world))
        marker = world.traffic.write_marker()
        found = list(check_holdings(world))
        stores = {it: read_member(world, it, marker, number) for it in world.members}
        backups = []
        for member, (store, file) in stores.items():
            entries = open_store(world, member, store)
            contents = read_contents(entries)
            found += check_writes(world, member, contents)
            closed = list(check_keys(world, member, store, entries))
            found += closed
            if file and not closed:
                backups.append(Backup(file, world.cluster, contents))
    refused = [it for backup in backups for it in check_restore(world, backup.file)]
    if backups and not refused:
        world.backups[number] = backups
    require("status", lambda: check_status(world))
    return found + refused


def check_members(world: World) -> None:
    """Expects the voters, and no other member, to serve as the operator believes."""
    servers, cluster = world.servers, world.cluster
    wanted = {
        "sealed": False,
        "migration": False,
        "type": cluster.seal.kind,
        "version": cluster.version,
        "storage_type": cluster.storage,
        "cluster_id": servers.call_leader("GET", "sys/seal-status").get("cluster_id"),
    }
    for member in world.members:
        status = servers.call(member, "GET", "sys/seal-status")
        if wrong := {name: status.get(name) for name in wanted if status.get(name) != wanted[name]}:
            raise NotYet(f"{member} reports {wrong}")
    for member in servers.ports.keys() - world.members:
        if servers.send(member, "GET", "sys/health")[0] in (200, 429):
            raise NotYet(f"{member} serves, but is no voter")
    if cluster.storage == "raft":
        peers = servers.call_leader("GET", "sys/storage/raft/configuration")["data"]["config"]
        votes = {it["node_id"]: it["voter"] for it in peers["servers"]}
        if votes != dict.fromkeys(world.members, True):
            raise NotYet(f"the members and their votes are {votes}")


def check_status(world: World) -> None:
    """Expects `baoctl status` to say what the servers say. An election makes it try again."""
    status, leader = world.terminal.read_status(), world.servers.find_leader()
    if status["journal_error"] or status["locked_by"] or (status["run"] or {}).get("in_outage"):
        raise NotYet(f"`baoctl status` reports {status['journal_error'] or status['run']}")
    shown = {it["member"]: it for it in status["members"]}
    for member in world.members:
        real = world.servers.call(member, "GET", "sys/seal-status")
        row: dict[str, Any] = shown.get(member, {})
        names = ("sealed", "storage_type", "cluster_id", "version")
        is_same = all((row.get("seal_status") or {}).get(it) == real[it] for it in names)
        if not is_same or row["role"] != ("active" if member == leader else "standby"):
            raise NotYet(f"`baoctl status` shows {member} as {row}; {leader} leads")
    if "clients are not served" in (text := world.terminal.show_status().text):
        raise NotYet(f"{leader} serves, but `baoctl status` says:\n{text}")


def check_holdings(world: World) -> Iterator[Violation]:
    """Expects each set of shares in a file, and only today's in the Secret that unseals."""
    holdings, cluster = world.holdings, world.cluster
    texts = holdings.read_all()
    for shares in [it for it in holdings.sets if not any(map(it.are_in, texts))]:
        which = "today's shares" if shares == cluster.shares else "the shares of older snapshots"
        holdings.copy_shares(shares)
        yield Violation("last-copy", f"no file has {which} any more")
    if cluster.seal.kind == "shamir" and set(holdings.read_secret()) - set(cluster.shares.values):
        yield Violation("secret", "the unseal Secret has shares that are not today's")


def read_member(world: World, member: str, marker: str, number: int) -> tuple[Store, Path | None]:
    """Returns a member's own data, and the file of its snapshot if it gives one."""
    if world.cluster.storage == "file":
        return read_directory(world.servers.node(member) / "data"), None
    store, snapshot = fetch_store(world.servers, member, marker)
    if not snapshot:
        return store, None
    file = world.directory / "explorer" / f"after-{number}-{member}.snap"
    file.write_bytes(snapshot)
    return store, file


def describe_key(world: World, blob: bytes) -> str:
    """Says whether retired shares open what today's keys do not."""
    for shares in world.holdings.sets:
        try:
            shares.unwrap(blob)
        except Closed:
            continue
        return "today's recovery keys" if shares == world.cluster.shares else "retired shares"
    return "another key"


def open_store(world: World, member: str, store: Store) -> dict[str, bytes]:
    try:
        return store.open(world.cluster.unwrap)
    except Closed as error:
        key = describe_key(world, store.entries.get(STORED_KEYS, b""))
        why = f"{error} does not decrypt" if str(error) else f"its root key needs {key}"
        raise Violation("opens", f"today's keys do not open the data of {member}: {why}") from None


def check_keys(
    world: World, member: str, store: Store, entries: dict[str, bytes]
) -> Iterator[Violation]:
    """Expects that nothing in the store needs or names another key than today's."""
    cluster, shares = world.cluster, world.cluster.shares
    is_shamir = cluster.seal.kind == "shamir"
    if is_shamir and entries.get(SEAL_KEY, shares.combine()) != shares.combine():
        # Each new leader takes this key, and seals snapshots and the next root key with it.
        yield Violation("retired-key", f"{SEAL_KEY} of {member} is not the key of today's shares")
    elif store.sums and not store.has_sealed_sums(cluster.unwrap):
        key = describe_key(world, store.sealed_sums)
        yield Violation("snapshot-sums", f"the checksums in the snapshot of {member} need {key}")
    if not shares.values:
        return
    config = json.loads(store.entries["core/seal-config" if is_shamir else "core/recovery-config"])
    numbers = (config["secret_threshold"], config["secret_shares"])
    if numbers != (shares.threshold, len(shares.values)):
        yield Violation("opens", f"{member} expects {numbers[0]} of {numbers[1]} shares")
    if not is_shamir and read_recovery_key(world, store) != shares.combine():
        yield Violation("recovery-keys", f"today's recovery keys are not those of {member}")


def read_recovery_key(world: World, store: Store) -> bytes | None:
    try:
        return world.cluster.unwrap(store.entries.get(RECOVERY_KEY, b""))
    except Closed:
        return None


def check_writes(world: World, member: str, contents: Contents) -> Iterator[Violation]:
    """Expects each acknowledged change. After a rollback, the first member says what is left."""
    ledger, loss, world.loss = world.traffic.ledger, world.loss, None
    if not loss:
        findings = [("lost-write", f"on {member}", ledger.find_lost([contents]))]
    else:
        early = ledger.find_lost([contents], loss.kept_until)
        findings = [("return-point", "from before the point of no return", early)]
        if loss.exports is not None:
            missing = ledger.find_lost([contents, *loss.exports])
            findings.append(("export", f"on {member} and in the export", missing))
        ledger.rewind(contents)
    for kind, where, lost in findings:
        if lost:
            yield Violation(kind, f"{len(lost)} changes {where} are missing: {'; '.join(lost[:4])}")


def check_restore(world: World, snapshot: Path) -> Iterator[Violation]:
    """Expects a snapshot to pass the checks of `restore`, apart from those of its target."""
    words = ["check", "--from-snapshot", str(snapshot), "--work-dir", "prod", "--json"]
    if world.cluster.seal.kind == "shamir":
        keys = world.directory / "explorer" / "keys.json"
        keys.write_text(world.cluster.shares.format_file())
        words += ["--keys-file", str(keys)]

    def read_checks() -> list[dict[str, str]]:
        text = world.terminal.run(words).text
        events = [json.loads(line) for line in text.splitlines() if line.startswith("{")]
        checks = [it for it in events if it["event"] == "check"]
        if not any(it["id"] == "snapshot-intact" for it in checks):
            raise NotYet(f"`baoctl check` does not read {snapshot}: {text[-500:]}")
        return checks

    for it in require("restore-checks", read_checks):
        is_about_file = it["group"] in ("snapshot", "keys") and it["id"] != "snapshot-target-empty"
        if is_about_file and it["status"] == "fail":
            yield Violation("restore-checks", f"{snapshot}: {it['id']}: {it['message']}")
