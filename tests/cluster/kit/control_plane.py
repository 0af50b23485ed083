"""etcd, the API server, the controller manager and the scheduler, on the host's loopback."""

import json
import time

from . import pki, processes, settings
from .settings import KUBERNETES_TOOLS
from .shell import run, wait, write

AUDIT_POLICY = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived"],
    "rules": [
        {"level": "None", "userGroups": ["system:nodes", "system:serviceaccounts:kube-system"]},
        {"level": "Metadata"},
    ],
}


def start_etcd():
    client = f"http://127.0.0.1:{settings.ETCD_PORT}"
    peer = f"http://127.0.0.1:{settings.ETCD_PEER_PORT}"
    processes.start(
        "etcd",
        "etcd",
        # A cluster that is never started again need not survive a power cut.
        "--unsafe-no-fsync",
        f"--data-dir={settings.RUN / 'etcd'}",
        f"--listen-client-urls={client}",
        f"--advertise-client-urls={client}",
        f"--listen-peer-urls={peer}",
        f"--initial-advertise-peer-urls={peer}",
        f"--initial-cluster=default={peer}",
    )


def start_api_server():
    write(settings.RUN / "audit-policy.json", json.dumps(AUDIT_POLICY))
    service_keys = pki.key("service-accounts")
    processes.start(
        "kube-apiserver",
        KUBERNETES_TOOLS / "kube-apiserver",
        f"--etcd-servers=http://127.0.0.1:{settings.ETCD_PORT}",
        f"--secure-port={settings.API_PORT}",
        f"--advertise-address={settings.BRIDGE_ADDRESS}",
        f"--service-cluster-ip-range={settings.SERVICE_NETWORK}",
        "--service-account-issuer=https://kubernetes.default.svc",
        f"--service-account-key-file={service_keys}",
        f"--service-account-signing-key-file={service_keys}",
        f"--client-ca-file={pki.cert('ca')}",
        f"--tls-cert-file={pki.cert('apiserver')}",
        f"--tls-private-key-file={pki.key('apiserver')}",
        f"--kubelet-client-certificate={pki.cert('apiserver-kubelet')}",
        f"--kubelet-client-key={pki.key('apiserver-kubelet')}",
        "--kubelet-preferred-address-types=InternalIP",
        "--authorization-mode=Node,RBAC",
        "--enable-admission-plugins=NodeRestriction",
        "--allow-privileged=true",
        f"--audit-policy-file={settings.RUN / 'audit-policy.json'}",
        f"--audit-log-path={settings.AUDIT_LOG}",
        # So that the log has each request, as a whole, before its answer is sent.
        "--audit-log-mode=blocking",
        "--audit-log-maxsize=4000",
    )


def api_ready() -> bool:
    processes.require("kube-apiserver")
    return kubectl("get", "--raw=/readyz", check=False).returncode == 0


def await_api_server():
    wait("the API server", api_ready)


def start_controllers():
    processes.start(
        "kube-controller-manager",
        KUBERNETES_TOOLS / "kube-controller-manager",
        f"--kubeconfig={pki.kubeconfig('kube-controller-manager')}",
        "--bind-address=127.0.0.1",
        "--leader-elect=false",
        "--use-service-account-credentials",
        f"--root-ca-file={pki.cert('ca')}",
        f"--service-account-private-key-file={pki.key('service-accounts')}",
    )
    processes.start(
        "kube-scheduler",
        KUBERNETES_TOOLS / "kube-scheduler",
        f"--kubeconfig={pki.kubeconfig('kube-scheduler')}",
        "--bind-address=127.0.0.1",
        "--leader-elect=false",
    )


def restart_api_server(away: float):
    """Restarts the API server after some seconds. That ends every watch and stream, like an upgrade or a crash."""
    processes.stop("kube-apiserver")
    time.sleep(away)
    start_api_server()
    await_api_server()


def kubectl(*arguments, **options):
    return run(settings.KUBECTL, f"--kubeconfig={settings.KUBECONFIG}", *arguments, **options)


def apply(objects: list[dict]):
    """Creates or changes objects."""
    content = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    kubectl("apply", "--server-side", "--validate=false", "-f", "-", stdin=content)
