# Converts the pebbledb store $1 into files below $2, with `bao operator migrate`. It follows
# store.sh. Files of an earlier conversion are used again if the store has not changed since. The
# last line names their directory. $3: a name that no other conversion has, $4: the option for
# parallel entries.
set -eu
umask 077
# The percentage of a full disk at which a kubelet evicts pods by default.
MOST=90
for it in "$2"/*/source-sums; do
    if [ -f "$it" ] && [ "$(sums_of "$1")" = "$(cat "$it")" ]; then
        echo "converted into ${it%/*}/files"
        exit
    fi
done
if ! command -v bao >/dev/null; then
    echo "the image of this pod has no \`bao\`, which reads a pebbledb store: omit --helper-image, or name an image that has the server's own \`bao\` and a shell" >&2
    exit 1
fi
# The conversion of a killed run may still run for a while: it fails when its directory is renamed.
mkdir "$2/.old-$3"
for it in "$2"/*; do
    if [ -e "$it" ]; then mv "$it" "$2/.old-$3"; fi
done
rm -rf "$2"/.old-* || :

# Sets $free to the KiB that are free on the disk of a directory, and $used to its percentage in
# use.
disk() {
    for it in $(df -Pk "$1" | tail -n 1); do
        case $it in *%) used=${it%?}; break ;; *) free=$it ;; esac
    done
}

bytes=0
for it in $(files_of "$1"); do bytes=$((bytes + $(bytes_of "$1/$it"))); done
disk "$2"
# It has to hold the copy, what opening it adds, and the files, which are larger.
if [ $((bytes / 256)) -gt "$free" ]; then
    echo "the node has $free KiB free for this pod, but needs four times the $((bytes / 1024)) KiB of the store" >&2
    exit 1
fi
new=$2/$3
mkdir -p "$new/files"
copy_store "$1" "$new/store"
sums_of "$new/store" >"$new/sums"
printf 'storage_source "pebbledb" {\n  path = "%s"\n}\nstorage_destination "file" {\n  path = "%s"\n}\n' \
    "$new/store" "$new/files" >"$new/config.hcl"

# Many small entries take far more space as files than in their store, and a node whose disk is full
# evicts its pods.
watch=
if [ "$used" -lt "$MOST" ]; then
    (
        while sleep 1; do
            disk "$2"
            if [ "$used" -ge "$MOST" ]; then
                : >"$new/full"
                kill "$(cat "$new/pid")"
                exit
            fi
        done
    ) >/dev/null 2>&1 3>&1 &
    watch=$!
fi
{
    sh -c 'echo $$ >"$1"; shift; exec bao "$@"' sh "$new/pid" operator migrate "$4" "-config=$new/config.hcl" 2>&1 || echo $? >"$new/failed"
} | tee "$new/log"
if [ "$watch" ]; then kill "$watch" 2>/dev/null || :; fi
if [ -e "$new/full" ]; then
    rm -rf "$new"
    echo "the node's disk is $MOST % full before the store is converted into files: free at least 4 KiB for each entry of the store" >&2
    exit 1
fi
if [ -e "$new/failed" ]; then exit "$(cat "$new/failed")"; fi
# These files are the reference of every later comparison, and after a signal `bao` exits with 0.
if grep -q '^==> Migration shutdown triggered' "$new/log"; then
    echo "a signal ended the conversion halfway" >&2
    exit 1
fi
copied=$(grep -c 'copied key' "$new/log" || :)
files=$(find "$new/files" -type f | grep -cF "$new/files/" || :)
if [ "$copied" != "$files" ]; then
    echo "the conversion read $copied entries of the store, but left $files files" >&2
    exit 1
fi
rm -rf "$new/store" "$new/log"
mv "$new/sums" "$new/source-sums"
echo "converted into $new/files"
