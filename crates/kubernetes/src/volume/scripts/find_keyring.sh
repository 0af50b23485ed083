# shellcheck shell=sh
# Prints `none` if the store on Raft or pebbledb in $1 has no keyring. A table of pebbledb is
# compressed, so any counts as one. So does a file that cannot be searched.
for file in "$1"/*.sst; do
    if [ -e "$file" ]; then exit 0; fi
done
for file in "$1/vault.db" "$1"/*.log; do
    [ -e "$file" ] || continue
    status=0
    grep -qF core/keyring "$file" || status=$?
    [ "$status" = 1 ] || exit 0
done
echo none
