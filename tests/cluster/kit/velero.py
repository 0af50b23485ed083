"""Velero as `velero install` sets it up, with its node agent, its plugin for AWS and `moto` as S3.

It runs on one node: a DaemonSet names one directory of the kubelet, and each node has another.
"""

import json
import socket
import urllib.request
from pathlib import Path
from typing import Any

from . import images, processes, settings, tools
from .control_plane import apply, kubectl
from .shell import run, wait, write

VERSION = "1.18.3"
PLUGIN_VERSION = "1.14.3"
MODULE = "github.com/vmware-tanzu/velero"
PLUGIN = "velero-plugin-for-aws"
# The package and the version of each program.
PROGRAMS = {
    "velero": (f"{MODULE}/cmd/velero", VERSION),
    "velero-restore-helper": (f"{MODULE}/cmd/velero-restore-helper", VERSION),
    PLUGIN: (f"{MODULE}-plugin-for-aws/{PLUGIN}", PLUGIN_VERSION),
}
IMAGE = f"localhost/velero:{VERSION}"
PLUGIN_IMAGE = f"localhost/{PLUGIN}:{PLUGIN_VERSION}"

NODE = settings.NODES[0]
NAMESPACE = "velero"
MOTO = Path(".cache/moto/5.2.7")
STORE = "velero-store"
# Pods do not reach the loopback. Only they and this machine reach the bridge.
STORE_ADDRESS = (settings.BRIDGE_ADDRESS, 19470)
STORE_URL = f"http://{STORE_ADDRESS[0]}:{STORE_ADDRESS[1]}"
BUCKET = "backups"
# `moto` accepts any.
CREDENTIALS = "[default]\naws_access_key_id=test\naws_secret_access_key=test\n"


def find_program(name: str) -> Path:
    """Returns the path of a program. Builds it the first time."""
    package, version = PROGRAMS[name]
    directory = settings.TOOLS / f"{name}-{version}"
    if not directory.exists():
        flags = f"-X {MODULE}/pkg/buildinfo.Version=v{VERSION}"
        tools.build_tool(directory, settings.HERE / "go" / "velero", package, flags, [name])
    return directory / name


def start() -> None:
    """Starts a Velero without backups, and prints the path of its program."""
    stop()
    import_images()
    start_store()
    objects = list_objects()
    kinds = [it for it in objects if it["kind"] == "CustomResourceDefinition"]
    # `cluster define` may have made them.
    listed = json.dumps({"apiVersion": "v1", "kind": "List", "items": kinds})
    kubectl("apply", "--server-side", "--force-conflicts", "--filename=-", stdin=listed)
    established = ["wait", "--for=condition=established", "--filename=-"]
    wait("the kinds of Velero", lambda: kubectl(*established, stdin=listed, check=False).returncode == 0)
    apply([it for it in objects if it not in kinds])
    await_field("daemonset/node-agent", "numberReady", "1")
    await_field("backupstoragelocation/default", "phase", "Available")
    print(find_program("velero"))


def stop() -> None:
    """Removes Velero with its backups. Its kinds stay."""
    own = ["--namespace", NAMESPACE]
    # Only a running Velero removes the finalizers of its objects, and the kinds may be missing.
    kubectl(*own, "delete", "deployments,daemonsets", "--all")
    kubectl(*own, "delete", "pods", "--all", "--grace-period=1")
    kinds = "restores.velero.io,podvolumebackups,podvolumerestores"
    for name in kubectl(*own, "get", kinds, "--output=name", check=False).stdout.split():
        kubectl(*own, "patch", name, "--type=merge", '--patch={"metadata": {"finalizers": null}}')
    kubectl("delete", f"namespace/{NAMESPACE}", "clusterrolebinding/velero", "--ignore-not-found")
    processes.stop(STORE)


def await_field(name: str, field: str, value: str) -> None:
    read = ["get", name, "--namespace", NAMESPACE, f"--output=jsonpath={{.status.{field}}}"]
    wait(f"{field} {value} of {name}", lambda: kubectl(*read).stdout == value, pause=0.5)


def import_images() -> None:
    """Gives the node the images, unless it has them."""
    command = ["ctr", "--address", NODE.containerd, "--namespace", "k8s.io", "images"]
    if {IMAGE, PLUGIN_IMAGE} <= set(run(*command, "list", "--quiet").stdout.split()):
        return
    server, plugin = images.base(), images.base()
    for name in PROGRAMS:
        (plugin if name == PLUGIN else server).file(name, find_program(name).read_bytes(), 0o755)
    server.directory("home/openbao", images.OPENBAO_USER)
    server.directory("udmrepo", images.OPENBAO_USER)
    # As in the upstream images, the user is not root.
    user = {"User": ":".join(map(str, images.OPENBAO_USER))}
    copy = {"Entrypoint": ["/bin/cp", f"/{PLUGIN}", "/target/"]}
    archive = images.pack({
        IMAGE: ([server.content()], user),
        PLUGIN_IMAGE: ([images.busybox(), plugin.content()], user | copy),
    })
    run(*command, "import", "-", stdin=archive)


def start_store() -> None:
    run("make", "-C", settings.ROOT, MOTO / "moto")
    host, port = STORE_ADDRESS
    server = ["python3", "-m", "moto.server", "--host", host, "--port", port]
    processes.start(STORE, "env", f"PYTHONPATH={settings.ROOT / MOTO}", "AWS_EC2_METADATA_DISABLED=true", *server)

    def listens() -> bool:
        processes.require(STORE)
        with socket.socket() as probe:
            return probe.connect_ex(STORE_ADDRESS) == 0

    wait("the store of Velero", listens)
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    without_proxy.open(urllib.request.Request(f"{STORE_URL}/{BUCKET}", method="PUT")).close()


def list_objects() -> list[dict[str, Any]]:
    """Returns the objects of `velero install`, with its pods on the one node."""
    credentials = settings.RUN / "velero-credentials"
    write(credentials, CREDENTIALS, mode=0o600)
    printed = run(
        find_program("velero"),
        "install",
        "--dry-run",
        "--output=json",
        f"--kubeconfig={settings.KUBECONFIG}",
        f"--namespace={NAMESPACE}",
        f"--image={IMAGE}",
        f"--plugins={PLUGIN_IMAGE}",
        "--provider=aws",
        f"--bucket={BUCKET}",
        f"--secret-file={credentials}",
        f"--backup-location-config=region=us-east-1,s3ForcePathStyle=true,s3Url={STORE_URL}",
        # These would be snapshots of EBS.
        "--use-volume-snapshots=false",
        "--use-node-agent",
        f"--kubelet-root-dir={NODE.directory / 'kubelet'}",
    )
    objects = json.loads(printed.stdout)["items"]
    for it in objects:
        if it["kind"] in ("Deployment", "DaemonSet"):
            pod = it["spec"]["template"]["spec"]
            pod["nodeSelector"] = {"kubernetes.io/hostname": NODE.name}
            pod["containers"][0]["env"].append({"name": "AWS_EC2_METADATA_DISABLED", "value": "true"})
    return objects
