# shellcheck shell=sh
# Puts a store in place. It follows check_store.sh, and move_raft_aside.sh: the server would replay
# an earlier raft/raft.db over it. $1: the data directory.
cd "$1" || exit
mv .baoctl-migrate/vault.db vault.db
synced .
rm -rf .baoctl-migrate
