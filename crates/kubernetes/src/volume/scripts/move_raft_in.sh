# Moves new Raft files to where the server expects them. It follows functions.sh and
# move_raft_aside.sh. $1: the data directory, $3: the directory with the new files.
set -eu
data=$1
cd "$1"
synced "$3"
for it in vault.db raft; do mv "$3/store/$it" "$it"; done
synced .
rm -rf .baoctl-migrate
