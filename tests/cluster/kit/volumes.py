"""Local volumes: a fixed number of unused ones on each node."""

import json
import secrets
import shutil

from . import settings
from .control_plane import apply, kubectl
from .settings import NODES, Node

# One server uses two, for data and audit. Three cases run at once, some with two releases.
FREE_PER_NODE = 14

CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "kubernetes.io/no-provisioner",
    "volumeBindingMode": "WaitForFirstConsumer",
    "reclaimPolicy": "Delete",
}


def volume(node: Node) -> dict:
    """Creates a volume. Its name is never used again, so no test can see data of another."""
    name = f"{node.name}-{secrets.token_hex(4)}"
    path = settings.VOLUMES / name
    path.mkdir(parents=True)
    on_node = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node.name]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name},
        "spec": {
            "capacity": {"storage": "10Gi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "local",
            # As provisioners do. Only `renew` deletes these volumes; until then they are `Failed`.
            "persistentVolumeReclaimPolicy": "Delete",
            "local": {"path": str(path)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
        },
    }


def renew():
    """Removes volumes whose PVC was deleted, and creates new ones until each node has enough."""
    existing = json.loads(kubectl("get", "persistentvolumes", "--output=json").stdout)["items"]
    free = {node.name: 0 for node in NODES}
    used = []
    for item in existing:
        name, phase = item["metadata"]["name"], item["status"].get("phase", "Pending")
        if phase in ("Released", "Failed"):
            used.append(name)
        elif phase in ("Available", "Pending") and "claimRef" not in item["spec"]:
            free[name.rpartition("-")[0]] += 1
    if used:
        kubectl("delete", "persistentvolumes", "--wait=false", "--ignore-not-found", *used)
        for name in used:
            shutil.rmtree(settings.VOLUMES / name, ignore_errors=True)
    new = [volume(node) for node in NODES for _ in range(FREE_PER_NODE - free[node.name])]
    if new:
        apply(new)
