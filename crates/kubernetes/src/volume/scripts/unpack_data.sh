# shellcheck shell=sh
# Unpacks the archive beside the directory $1 into that. It was uploaded like a Raft store, and has
# such a name. It follows functions.sh. The names show the progress.
set -eu
umask 077
mkdir -p "$1"
cd "$1"
tar -xvomf ../vault.db
rm ../vault.db
synced .
