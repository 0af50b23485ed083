# Removes a directory. It follows functions.sh. $1: the data directory, $2: the directory in it.
set -eu
[ -d "$1" ] || exit 0
rm -rf "$1/$2"
synced "$1"
