"""Starts and removes the cluster, and shows its state."""

import contextlib
import fcntl
import shutil
import sys
import time
from pathlib import Path

from . import control_plane, dns, images, network, nodes, pki, processes, settings, tools, volumes
from .settings import HOLDER, NODES, RUN, SOCKETS
from .shell import Failed, run

# In the order in which they are stopped. A client that runs would delay the end of its server.
CONTROL_PLANE = ["kube-scheduler", "kube-controller-manager", "kube-apiserver", "etcd"]


def parts() -> list[str]:
    kinds = ["kubelet", "kube-proxy", "containerd"]
    return [f"{node.name}-{kind}" for kind in kinds for node in NODES] + CONTROL_PLANE


@contextlib.contextmanager
def alone():
    """Holds the lock that allows one `up` or `down` at a time on the machine."""
    with open(settings.LOCK, "w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print("cluster: waiting for another command on this machine", file=sys.stderr)
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def up():
    with alone():
        refuse_stranger()
        if is_up():
            return
        if not all(binary.exists() for binary in settings.BAO_BINARIES.values()):
            raise Failed("cluster: there is no server binary for the images; run `make bao`")
        tools.build()
        started = time.monotonic()
        clean()
        processes.save(state=str(RUN), up=False, pids={})
        store = images.store()
        print("starting the cluster", file=sys.stderr)
        start(store)
        print(f"cluster up in {time.monotonic() - started:.1f} s", file=sys.stderr)


def start(store: Path):
    control_plane.start_etcd()
    pki.make()
    control_plane.start_api_server()
    network.make()
    for node in NODES:
        nodes.start_containerd(node, store)
    control_plane.await_api_server()
    control_plane.start_controllers()
    for node in NODES:
        nodes.start_proxy(node)
        nodes.start_kubelet(node)
    control_plane.apply([volumes.CLASS])
    dns.install()
    volumes.renew()
    dns.await_ready()
    processes.save(up=True)


def refuse_stranger():
    """Fails if the cluster belongs to another checkout."""
    holder = processes.record()
    if holder and holder["state"] != str(RUN) and any(map(processes.pid, holder.get("pids", {}))):
        raise Failed(
            f"cluster: this machine's cluster belongs to {holder['state']} (see {HOLDER}); "
            f"`{Path(holder['state']).parents[2] / 'tests/cluster/cluster'} down` removes it"
        )


def missing() -> list[str]:
    return [name for name in parts() if not processes.pid(name)]


def is_held() -> bool:
    """True if this checkout's cluster came up, even if processes of it have ended since."""
    holder = processes.record()
    return holder.get("state") == str(RUN) and holder["up"]


def is_up() -> bool:
    return is_held() and not missing() and control_plane.api_ready()


def require():
    if not is_held():
        raise Failed("cluster: no cluster of this checkout is up; start it with `make cluster-up`")


def down():
    with alone():
        refuse_stranger()
        clean()


def clean():
    """Removes everything of a cluster, also of one that was only started in part."""
    for name in parts():
        # Containers end while containerd runs, so that it removes its shims and mounts.
        if name.endswith("containerd"):
            nodes.kill_containers()
        processes.stop(name)
    nodes.kill_containers()
    processes.end(processes.all_marked(), 1)
    unmount()
    network.remove()
    nodes.remove_cgroups()
    # The recorded directory may belong to another checkout, whose cluster has ended.
    for directory in {RUN, SOCKETS, Path(processes.record().get("state", RUN))}:
        shutil.rmtree(directory, ignore_errors=True)
    HOLDER.unlink(missing_ok=True)


def unmount():
    """Unmounts the leftovers of pods and sandboxes, the innermost first."""
    directories = (f"{RUN}/", f"{SOCKETS}/", f"{processes.record().get('state', RUN)}/")
    points = [line.split()[1] for line in Path("/proc/mounts").read_text().splitlines()]
    for point in sorted((p for p in points if p.startswith(directories)), reverse=True):
        run("umount", "--lazy", point, check=False)


def environment() -> dict[str, str]:
    """Returns the paths and names that tests need."""
    return {
        "kubeconfig": str(settings.KUBECONFIG),
        "audit_log": str(settings.AUDIT_LOG),
        "kubectl": str(settings.KUBECTL),
        "helm": str(settings.HELM_TOOL),
        "helm4": str(settings.HELM_4_TOOL),
        "sops": str(settings.SOPS_TOOL),
        "chart": str(settings.HERE / "chart" / "openbao"),
        "values": str(settings.HERE / "values"),
        "image": f"{images.OPENBAO}:{settings.BAO}",
        "minimal_image": images.MINIMAL,
    }


def status() -> int:
    holder = processes.record()
    if not holder:
        print("down")
        return 1
    print(f"owned by {holder['state']}")
    for name in parts():
        print(f"{name:<24} {processes.pid(name) or 'ended'}")
    print("up" if is_up() else "broken, or another checkout's: `up` replaces it, or names that checkout")
    return 0 if is_up() else 1
