# Writes files of the data directory $1 as tar streams, one after the other. The first $2 bytes of
# the standard input are their names, each ended by NUL. Not every busybox has `tar -T`.
cd "$1" || exit 1
head -c "$2" | xargs -0 -r -n 256 tar -cf -
