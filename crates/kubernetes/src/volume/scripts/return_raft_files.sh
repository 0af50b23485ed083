# Moves the Raft files in `raft-aside-$2` back to where the server reads them, and those in their
# place into `raft-aside-replaced-$2`. It follows functions.sh. $1: the data directory.
set -eu
data=$1
cd "$1"
from=raft-aside-$2
replaced=raft-aside-replaced-$2
[ -d "$from" ] || exit 0
umask 077
for it in vault.db raft; do
    if [ ! -e "$from/$it" ]; then continue; fi
    if [ -e "$it" ]; then
        mkdir -p "$replaced"
        owned "$replaced"
        mv "$it" "$replaced/$it"
    fi
    mv "$from/$it" "$it"
done
rmdir "$from"
synced .
