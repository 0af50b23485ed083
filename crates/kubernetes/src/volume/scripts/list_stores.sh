# shellcheck shell=sh
# Prints storage and directory of each store without a migration lock. $1: the directory of the
# storage stanza, $2: the lock of a pebbledb store, the others: further directories. A data
# directory with a lock is printed as `file=LOCK`, with the text of that file.
own=$1 lock=$2
shift 2
for it in "$own" "$own"/* "$@"; do
    case $it in */raft-aside-* | *[[:cntrl:]]*) continue ;; esac
    if [ -L "$it" ] && [ "$it" != "$own" ]; then continue; fi
    if [ -f "$it/core/_keyring" ] && [ ! -e "$it/core/_migration" ]; then
        printf 'file %s\n' "$it"
    elif [ -f "$it/core/_keyring" ] && read -r text <"$it/core/_migration"; then
        printf 'file=%s %s\n' "$text" "$it"
    fi
    if [ -f "$it/vault.db" ]; then printf 'raft %s\n' "$it"; fi
    for file in "$it"/MANIFEST-*; do
        if [ -f "$file" ] && [ ! -e "$it/$lock" ]; then printf 'pebbledb %s\n' "$it"; fi
    done
done
