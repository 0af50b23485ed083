# Moves Raft files into `raft-aside-$2`. It follows functions.sh. $1: the data directory.
set -eu
data=$1
[ -d "$1" ] || exit 0
cd "$1"
pending=
for it in vault.db raft; do
    if [ -e "$it" ] || [ -L "$it" ]; then pending="$pending $it"; fi
done
[ -n "$pending" ] || exit 0
number=1
while :; do
    directory=raft-aside-$2
    if [ $number -gt 1 ]; then directory=$directory.$number; fi
    taken=
    for it in $pending; do
        if [ -e "$directory/$it" ] || [ -L "$directory/$it" ]; then taken=yes; fi
    done
    [ -n "$taken" ] || break
    number=$((number + 1))
done
umask 077
mkdir -p "$directory"
owned "$directory"
for it in $pending; do mv "$it" "$directory/$it"; done
synced .
