"""Flux's controllers beside the control plane, and External Secrets within a node.

A file server and this program act as Flux's source-controller, which does not build from its module.
"""

import datetime
import hashlib
import io
import json
import tarfile
from pathlib import Path

from . import pki, processes, settings, tools
from .control_plane import kubectl
from .shell import run, wait

# The module of each program that runs.
MODULES = {
    "helm-controller": "github.com/fluxcd/helm-controller",
    "kustomize-controller": "github.com/fluxcd/kustomize-controller",
    "external-secrets": "github.com/external-secrets/external-secrets",
}
# Modules with the kinds of each system, and their directory.
KINDS = {name: (f"{module}@v{settings.CONTROLLERS[name]}", "config/crd/bases") for name, module in MODULES.items()} | {
    "external-secrets": (f"{MODULES['external-secrets']}@v{settings.CONTROLLERS['external-secrets']}", "config/crds/bases"),
    # These do not build from their modules, or need more than a cluster.
    "source-controller": ("github.com/fluxcd/source-controller@v1.9.6", "config/crd/bases"),
    "velero": ("github.com/vmware-tanzu/velero@v1.18.3", "config/crd/v1/bases"),
    "velero-data-mover": ("github.com/vmware-tanzu/velero@v1.18.3", "config/crd/v2alpha1/bases"),
    "argo-cd": (f"github.com/argoproj/argo-cd/v3@v{settings.ARGO_CD}", "manifests/crds"),
}
PORT = 19440
SERVED = settings.RUN / "flux"


def find_program(name: str) -> Path:
    """Returns the path of a controller. Builds it the first time."""
    directory = settings.TOOLS / f"{name}-{settings.CONTROLLERS[name]}"
    if not directory.exists():
        tools.build_tool(directory, settings.HERE / "go" / name, MODULES[name], "", [name])
    return directory / name


def flux():
    """Starts Flux alone. External Secrets takes longest to build."""
    start(without="external-secrets")


def start(without: str = ""):
    """Starts the controllers, unless they run. Builds them the first time."""
    tools.install_from_conda(settings.SOPS_TOOL, [f"go-sops=={settings.SOPS}"])
    define("source-controller")
    for number, name in enumerate(MODULES, PORT + 1):
        if name == without:
            continue
        program = find_program(name)
        if processes.pid(name):
            continue
        define(name)
        if name == "external-secrets":
            start_in_node(name, program)
        else:
            start_flux(name, program, number)
    if not processes.pid("flux-source"):
        SERVED.mkdir(parents=True, exist_ok=True)
        server = ["python3", "-m", "http.server", PORT, "--bind", "127.0.0.1", "--directory", SERVED]
        processes.start("flux-source", *server)


def define(name: str):
    """Creates the kinds of a system, which need not run."""
    module, directory = KINDS[name]
    fetched = run(tools.go(), "mod", "download", "-json", module, cwd="/")
    files = Path(json.loads(fetched.stdout)["Dir"], directory).glob("*.yaml")
    files = [f"--filename={file}" for file in files if file.name != "kustomization.yaml"]
    kubectl("apply", "--server-side", "--force-conflicts", *files)
    # `kubectl wait` fails at once on a new kind that has no conditions yet.
    established = ["wait", "--for=condition=established", *files]
    wait(f"the kinds of {name}", lambda: kubectl(*established, check=False).returncode == 0)


def start_flux(name: str, program: Path, port: int):
    environment = [f"KUBECONFIG={settings.KUBECONFIG}", "RUNTIME_NAMESPACE=flux-system"]
    flags = ["--watch-all-namespaces", "--events-addr=", "--metrics-addr=0", f"--health-addr=127.0.0.1:{port}"]
    processes.start(name, "env", *environment, program, *flags)


def start_in_node(name: str, program: Path):
    """Runs a controller with a node's network and name server, as a pod would."""
    node = settings.NODES[0]
    names = node.directory / "cluster-names"
    names.write_text(f"nameserver {settings.SERVICE_DNS}\n")
    script = f'mount --bind {names} /etc/resolv.conf && exec "$@"'
    environment = f"KUBECONFIG={pki.kubeconfig(name)}"
    command = ["unshare", "--mount", "sh", "-c", script, "sh", "env", environment, program, "--metrics-addr=0"]
    processes.start(name, *node.inside(*command))


def publish(kind: str, namespace: str, name: str, path: Path):
    """Makes a directory or archive the artifact of a source, as the source-controller does after a change."""
    content = path.read_bytes() if path.is_file() else pack(path)
    digest = hashlib.sha256(content).hexdigest()
    commit = digest[:40] if path.is_file() else run("git", "-C", path, "rev-parse", "HEAD").stdout.strip()
    file = f"{namespace}-{name}-{digest[:12]}.tar.gz"
    (SERVED / file).write_bytes(content)
    now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%SZ")
    generation = json.loads(kubectl("get", kind, name, "-n", namespace, "-o", "json").stdout)["metadata"]["generation"]
    ready = {
        "type": "Ready",
        "status": "True",
        "reason": "Succeeded",
        "message": "",
        "lastTransitionTime": now,
        "observedGeneration": generation,
    }
    artifact = {
        "path": file,
        "url": f"http://127.0.0.1:{PORT}/{file}",
        "revision": f"main@sha1:{commit}",
        "digest": f"sha256:{digest}",
        "lastUpdateTime": now,
        "size": len(content),
    }
    status = {"status": {"observedGeneration": generation, "conditions": [ready], "artifact": artifact}}
    kubectl("patch", kind, name, "-n", namespace, "--subresource=status", "--type=merge", "-p", json.dumps(status))


def pack(directory: Path) -> bytes:
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        for entry in sorted(directory.rglob("*")):
            if ".git" not in entry.relative_to(directory).parts and entry.is_file():
                tar.add(entry, entry.relative_to(directory))
    return archive.getvalue()


def stop():
    for name in [*MODULES, "flux-source"]:
        processes.stop(name)
