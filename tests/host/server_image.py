"""A small image with the user, directories and volumes of OpenBao's own."""

from kit import images, settings
from kit.shell import run

ENTRYPOINT = b"""#!/bin/sh
# As in OpenBao's image.
if [ "$1" = server ]; then
    shift
    set -- bao server -config=/openbao/config "$@"
fi
exec "$@"
"""
CHANGES = [
    "USER openbao",
    "VOLUME /openbao/file /openbao/logs",
    "EXPOSE 8200",
    'ENTRYPOINT ["docker-entrypoint.sh"]',
    'CMD ["server"]',
]


def load(engine: list[str], version: str) -> None:
    """Gives Docker or Podman the image localhost/openbao:VERSION."""
    layer = images.base()
    for name in ["bin", "usr", "usr/local", "usr/local/bin"]:
        layer.directory(name)
    layer.file("bin/bao", settings.BAO_BINARIES[version].read_bytes(), 0o755)
    layer.file("bin/busybox", images.BUSYBOX.read_bytes(), 0o755)
    for name in set(run(images.BUSYBOX, "--list").stdout.split()) - {"busybox"}:
        layer.link(f"bin/{name}", "busybox")
    layer.file("usr/local/bin/docker-entrypoint.sh", ENTRYPOINT, 0o755)
    for name in ["openbao", "openbao/config", "openbao/file", "openbao/logs"]:
        layer.directory(name, images.OPENBAO_USER)
    changes = (f"--change={it}" for it in CHANGES)
    run(*engine, "import", *changes, "-", f"localhost/openbao:{version}", stdin=layer.content())
