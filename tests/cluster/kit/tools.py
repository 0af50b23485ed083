"""Installs packages of Debian and conda-forge, and builds the other tools from their Go modules."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

from . import settings
from .shell import Failed, run

# A program that shows that a package is there, and the package.
PACKAGES = {
    "/usr/bin/etcd": "etcd-server",
    "/usr/bin/containerd": "containerd",
    "/usr/sbin/runc": "runc",
    "/usr/lib/cni/ptp": "containernetworking-plugins",
    "/usr/sbin/iptables": "iptables",
    "/usr/sbin/nft": "nftables",
    "/usr/sbin/conntrack": "conntrack",
    "/usr/sbin/ipset": "ipset",
    "/usr/bin/socat": "socat",
    "/usr/bin/openssl": "openssl",
    "/usr/bin/age-keygen": "age",
    "/bin/ip": "iproute2",
}

# A program, and the packages of conda-forge that are installed with it.
CONDA_PACKAGES = {
    settings.KUBECTL: [f"kubernetes-{part}=={settings.KUBERNETES}" for part in ["server", "node", "client"]],
    settings.HELM_TOOL: [f"kubernetes-helm=={settings.HELM}"],
    settings.HELM_4_TOOL: [f"kubernetes-helm=={settings.HELM_4}"],
}


def build():
    """Installs and builds everything that `up` needs and that is missing."""
    install_packages()
    for program, packages in CONDA_PACKAGES.items():
        install_from_conda(program, packages)
    # That of conda-forge is too old for this Kubernetes.
    if not settings.COREDNS_TOOL.exists():
        build_tool(settings.COREDNS_TOOL.parent, settings.HERE / "go" / "coredns", ".", "", ["coredns"])


def vault() -> Path:
    """Returns the program of HashiCorp Vault. Installs it the first time."""
    install_from_conda(settings.VAULT_TOOL, [f"vault=={settings.VAULT}"])
    return settings.VAULT_TOOL


def install_from_conda(program: Path, packages: list[str]) -> None:
    if not program.exists():
        run("make", "-C", settings.ROOT, "conda", f"INTO={program.parents[1]}", f"PACKAGES={' '.join(packages)}")


def install_packages():
    missing = [package for path, package in PACKAGES.items() if not Path(path).exists()]
    if not busybox_is_static():
        missing.append("busybox-static")
    if not shutil.which("go"):
        missing.append("golang-go")
    install(missing)


def install(packages: list[str]):
    """Installs Debian packages, and starts none of their services."""
    if not packages:
        return
    print(f"installing {' '.join(packages)}", file=sys.stderr)
    with no_services():
        quiet = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
        run("apt-get", "update", "-qq", env=quiet)
        run("apt-get", "install", "-y", "-qq", "--no-install-recommends", *packages, env=quiet)


def busybox_is_static() -> bool:
    """Debian's other busybox has the same path, but would not run in an image with no libraries."""
    return run("ldd", "/bin/busybox", check=False).returncode != 0 and Path("/bin/busybox").exists()


@contextlib.contextmanager
def no_services():
    """Keeps packages from starting their services: etcd and containerd run only as parts of the cluster."""
    policy = Path("/usr/sbin/policy-rc.d")
    if policy.exists():
        yield
        return
    policy.write_text("#!/bin/sh\nexit 101\n")
    policy.chmod(0o755)
    try:
        yield
    finally:
        policy.unlink()


def go() -> Path:
    """A Go that is new enough for the modules; when the machine's is not, it fetches one as a module."""
    own = settings.TOOLS / f"go-{settings.GO}"
    if not own.exists():
        found = shutil.which("go")
        version = re.search(r"go1\.(\d+)", run(found, "version").stdout)
        if int(version[1]) >= int(settings.GO.split(".")[1]):
            return Path(found)
        print(f"fetching go {settings.GO}", file=sys.stderr)
        module = f"golang.org/toolchain@v0.0.1-go{settings.GO}.linux-amd64"
        fetched = json.loads(run(found, "mod", "download", "-json", module, cwd="/").stdout)["Dir"]
        part = own.with_name(own.name + ".part")
        shutil.rmtree(part, ignore_errors=True)
        shutil.copytree(fetched, part)
        # Files of a module have no run bits.
        for directory in [part / "bin", part / "pkg" / "tool"]:
            for program in filter(Path.is_file, directory.rglob("*")):
                program.chmod(0o755)
        part.rename(own)
    return own / "bin" / "go"


def build_tool(directory: Path, module: Path, package: str, flags: str, names: list[str]):
    print(f"building {directory.name}: this takes some minutes, once", file=sys.stderr)
    part = directory.with_name(directory.name + ".part")
    shutil.rmtree(part, ignore_errors=True)
    part.mkdir(parents=True)
    environment = os.environ | {"CGO_ENABLED": "0", "GOTOOLCHAIN": "local", "GOGC": "400"}
    # They run for minutes and do little, so optimising them costs more than it saves.
    quick = "-gcflags=all=-N -l -dwarf=false"
    command = [go(), "build", "-trimpath", "-buildvcs=false", quick, "-ldflags", f"-s -w {flags}"]
    done = subprocess.run([*command, "-o", part / names[0], package], cwd=module, env=environment)
    if done.returncode:
        raise Failed(f"cluster: {directory.name} does not build")
    for name in names[1:]:
        os.link(part / names[0], part / name)
    part.rename(directory)
