"""Argo CD's repo server and controllers, and a second cluster for it to manage.

They use the network of a node, as pods would: the application controller listens on all addresses.
They act only on the Applications and ApplicationSets of the namespace `argocd`.
"""

import json
import os
import secrets
import shutil
from pathlib import Path
from typing import Any

from . import cluster, controllers, pki, processes, settings, tools
from .control_plane import apply, kubectl
from .shell import run, wait, write

NAMESPACE = "argocd"
PROGRAMS = settings.TOOLS / f"argo-cd-{settings.ARGO_CD}" / "bin"
PACKAGES = [f"argocd-cli=={settings.ARGO_CD}", f"redis-server=={settings.REDIS}"]
STATE = settings.RUN / "argo-cd"
KUBECONFIG = STATE / "kubeconfig"
NODE = settings.NODES[0]
USER = "argo-cd"

REDIS = "argocd-redis"
REDIS_PORT = 19450
REPO_SERVER_PORT = 19451
CACHE = f"--redis=127.0.0.1:{REDIS_PORT}"
# The one program is each of these servers: the port that shows that it runs, and its flags.
SERVERS: dict[str, tuple[int, list[str]]] = {
    "argocd-repo-server": (
        REPO_SERVER_PORT,
        [CACHE, f"--port={REPO_SERVER_PORT}", "--metrics-port=19452", "--disable-tls"],
    ),
    "argocd-application-controller": (
        19453,
        [CACHE, f"--repo-server=127.0.0.1:{REPO_SERVER_PORT}", "--repo-server-plaintext", "--metrics-port=19453"],
    ),
    "argocd-applicationset-controller": (
        19454,
        [
            f"--argocd-repo-server=127.0.0.1:{REPO_SERVER_PORT}",
            "--repo-server-plaintext",
            "--enable-progressive-syncs",
            "--probe-addr=:19454",
            "--metrics-addr=:19455",
            "--webhook-addr=:19456",
        ],
    ),
}
# Variables with directories that Argo CD's image has.
DIRECTORIES = [
    "ARGOCD_SSH_DATA_PATH",
    "ARGOCD_TLS_DATA_PATH",
    "ARGOCD_GPG_DATA_PATH",
    "ARGOCD_GNUPGHOME",
    "ARGOCD_PLUGINSOCKFILEPATH",
    "HOME",
    "TMPDIR",
]

SECOND_API_SERVER = "argocd-second-cluster"
SECOND_ADDRESS = f"https://{settings.BRIDGE_ADDRESS}:{settings.API_PORT + 1}"


def start() -> None:
    """Starts Argo CD, unless it runs. Installs it the first time."""
    with cluster.alone():
        tools.install_from_conda(PROGRAMS / "argocd", PACKAGES)
        if all(map(processes.pid, [REDIS, *SERVERS])):
            return
        controllers.define("argo-cd")
        write_kubeconfig()
        create_settings()
        if not processes.pid(REDIS):
            redis = [PROGRAMS / "redis-server", "--bind", "127.0.0.1", "--port", REDIS_PORT, "--save", ""]
            # Its title would overwrite the variable by which the kit knows its processes.
            processes.start(REDIS, *NODE.inside(*redis, "--set-proc-title", "no"))
        variables = create_environment()
        for name, (_, flags) in SERVERS.items():
            if not processes.pid(name):
                program = ["env", *variables, f"ARGOCD_BINARY_NAME={name}", PROGRAMS / "argocd"]
                processes.start(name, *NODE.inside(*program, *flags))
        await_port(REDIS, REDIS_PORT)
        for name, (port, _) in SERVERS.items():
            await_port(name, port)


def second_cluster() -> None:
    """Starts an API server without nodes, and gives it to Argo CD as the cluster `second`."""
    start()
    with cluster.alone():
        if not processes.pid(SECOND_API_SERVER):
            start_second_api_server()
        ready = [f"--server={SECOND_ADDRESS}", "get", "--raw=/readyz"]

        def is_ready() -> bool:
            processes.require(SECOND_API_SERVER)
            return kubectl(*ready, check=False).returncode == 0

        wait("the second API server", is_ready, pause=0.5)
        own = pki.config(USER, SECOND_ADDRESS)
        user = own["users"][0]["user"]
        tls = {
            "caData": own["clusters"][0]["cluster"]["certificate-authority-data"],
            "certData": user["client-certificate-data"],
            "keyData": user["client-key-data"],
        }
        secret = describe("v1", "Secret", "second")
        secret["metadata"]["labels"]["argocd.argoproj.io/secret-type"] = "cluster"
        fields = {"name": "second", "server": SECOND_ADDRESS, "config": json.dumps({"tlsClientConfig": tls})}
        apply([secret | {"stringData": fields}])


def stop() -> None:
    """Stops Argo CD, and removes its objects. What it has applied stays."""
    with cluster.alone():
        for name in [*reversed(SERVERS), REDIS, SECOND_API_SERVER]:
            processes.stop(name)
        # Without a controller, a finalizer would keep its object for ever. The kinds may not exist.
        found = kubectl("get", "applicationsets,applications", "-n", NAMESPACE, "-o", "name", check=False)
        for name in found.stdout.split():
            patch = json.dumps({"metadata": {"finalizers": None}})
            kubectl("patch", name, "-n", NAMESPACE, "--type=merge", "-p", patch, check=False)
            kubectl("delete", name, "-n", NAMESPACE, "--ignore-not-found")
        kubectl("delete", "secret", "second", "-n", NAMESPACE, "--ignore-not-found")
        shutil.rmtree(STATE, ignore_errors=True)


def write_kubeconfig() -> None:
    if not pki.cert(USER).exists():
        pki.sign(USER, f"/O=system:masters/CN={USER}")
    config = pki.config(USER, f"https://{settings.BRIDGE_ADDRESS}:{settings.API_PORT}")
    config["contexts"][0]["context"]["namespace"] = NAMESPACE
    write(KUBECONFIG, json.dumps(config), mode=0o600)


def describe(version: str, kind: str, name: str) -> dict[str, Any]:
    """Returns an empty object with the label by which Argo CD finds its own."""
    labels = {"app.kubernetes.io/part-of": "argocd"}
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels}}


def create_settings() -> None:
    """Creates what Argo CD's manifests and its API server would."""
    project = {
        "sourceRepos": ["*"],
        "destinations": [{"server": "*", "namespace": "*"}],
        "clusterResourceWhitelist": [{"group": "*", "kind": "*"}],
    }
    apply(
        [
            {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}},
            describe("v1", "ConfigMap", "argocd-cm"),
            describe("v1", "Secret", "argocd-secret") | {"stringData": {"server.secretkey": secrets.token_hex()}},
            describe("argoproj.io/v1alpha1", "AppProject", "default") | {"spec": project},
        ]
    )


def create_environment() -> list[str]:
    """Creates the servers' directories. Returns their variables."""
    variables: dict[str, str | Path] = {
        "KUBECONFIG": KUBECONFIG,
        "PATH": f"{settings.HELM_TOOL.parent}:{os.environ['PATH']}",
        # The kubeconfig stands in for the service account of a pod.
        "ARGOCD_FAKE_IN_CLUSTER": "true",
        "ARGOCD_GPG_ENABLED": "false",
        "ARGOCD_RECONCILIATION_TIMEOUT": "20s",
        "ARGOCD_RECONCILIATION_JITTER": "5s",
    }
    for name in DIRECTORIES:
        directory = STATE / name.lower()
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        variables[name] = directory
    return [f"{name}={value}" for name, value in variables.items()]


def await_port(name: str, port: int) -> None:
    def is_listening() -> bool:
        processes.require(name)
        return bool(run(*NODE.inside("ss", "-Hltn", f"sport = :{port}")).stdout)

    wait(f"{name} to listen", is_listening, pause=0.2)


def start_second_api_server() -> None:
    keys = pki.key("service-accounts")
    processes.start(
        SECOND_API_SERVER,
        settings.KUBERNETES_TOOLS / "kube-apiserver",
        f"--etcd-servers=http://127.0.0.1:{settings.ETCD_PORT}",
        # It shares no object with the first cluster, nor with its own last start.
        f"--etcd-prefix=/second-{secrets.token_hex(4)}",
        f"--bind-address={settings.BRIDGE_ADDRESS}",
        f"--secure-port={settings.API_PORT + 1}",
        f"--service-cluster-ip-range={settings.SERVICE_NETWORK}",
        "--service-account-issuer=https://kubernetes.default.svc",
        f"--service-account-key-file={keys}",
        f"--service-account-signing-key-file={keys}",
        f"--client-ca-file={pki.cert('ca')}",
        f"--tls-cert-file={pki.cert('apiserver')}",
        f"--tls-private-key-file={pki.key('apiserver')}",
        "--authorization-mode=RBAC",
    )
