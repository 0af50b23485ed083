# shellcheck shell=sh
# Prints `none` if the store on Raft or pebbledb in $1 has no keyring. A table of pebbledb is
# compressed, so any counts as one. So does a file that cannot be searched.
export LC_ALL=C
command -v tr >/dev/null || exit 0
for file in "$1"/*.sst; do
    if [ -e "$file" ]; then exit 0; fi
done
for file in "$1/vault.db" "$1"/*.log; do
    [ -e "$file" ] || continue
    [ -r "$file" ] || exit 0
    status=0
    # The grep of BusyBox reads a line only up to its first zero byte.
    tr -s '\000' '\n' <"$file" | grep -qF core/keyring || status=$?
    [ "$status" = 1 ] || exit 0
done
echo none
