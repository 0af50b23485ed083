# Lists what a volume holds. $1: the data directory, $2: that of the source, if it is another.
for it in "$1" "$1/core"; do
    if [ -d "$it" ] && ! { [ -r "$it" ] && [ -x "$it" ]; }; then
        echo "$it cannot be read as user $(id -u)" >&2
        exit 1
    fi
done
for it in vault.db raft; do
    if [ -e "$1/$it" ] || [ -L "$1/$it" ]; then echo raft; fi
done
for it in "$1"/raft-aside-*; do
    if [ -d "$it" ]; then printf 'aside %s\n' "${it##*/}"; fi
done
for it in "${2:-$1}"/core/_*; do
    [ -e "$it" ] || continue
    case ${it##*/} in
    _lock | _migration) ;;
    *) echo files; break ;;
    esac
done
store=
for it in "$1"/MANIFEST-[0-9]*; do
    if [ -f "$it" ]; then store=store; echo store; break; fi
done
for it in "$1"/* "$1"/.[!.]*; do
    case $store${it##*/} in
    store* | _* | vault.db | .baoctl*) ;;
    *[[:cntrl:]]*) ;;
    *) if [ -f "$it" ]; then printf 'other %s\n' "${it##*/}"; fi ;;
    esac
done
existing=$1
while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
free=$(df -Pk "$existing") || exit 1
printf 'free %s\n' "$(printf '%s\n' "$free" | tail -n 1)"
