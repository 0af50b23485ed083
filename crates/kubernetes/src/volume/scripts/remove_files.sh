# Removes `files` or empty `directories` ($2). It follows functions.sh. $1: the data directory, $3:
# the length of the standard input, which has the paths in it, each ended by NUL.
set -eu
cd "$1"
case $2 in
files) head -c "$3" | xargs -0 -r rm -f ;;
directories) head -c "$3" | xargs -0 -r sh -c 'for it; do rmdir "$it" 2>/dev/null || :; done' sh ;;
esac
synced .
