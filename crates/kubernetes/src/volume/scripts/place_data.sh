# shellcheck shell=sh
# Moves the old data into the new directory $3, and that of the staged directory $2 into its place.
# The migration lock stays. It follows functions.sh and store.sh. $1: the data directory.
set -eu
umask 077
data=$1
cd "$data"
mkdir "$3"
if [ -d "$2/store" ]; then
    new=$2/store
    old=$(files_of .)
else
    new=$2/files
    old="audit auth core logical namespaces sys"
    if [ -e core/_migration ]; then cp core/_migration "$new/core/"; fi
fi
owned -R "$new" "$3"
synced .
for it in $old "$new"/*; do
    if [ -e "${it##*/}" ]; then mv "./${it##*/}" "$3/"; fi
done
mv "$new"/* .
rm -rf "$2"
synced .
