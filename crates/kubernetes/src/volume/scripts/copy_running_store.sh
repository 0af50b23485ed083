# shellcheck shell=sh
# Makes the standard input a copy of vault.db during which no transaction ended, or fails.
# Each transaction ends with a write to one of the first two pages. The copy has no name.
cd "$1" || exit
umask 077
free=$(df -Pk . | { read -r _ && read -r _ _ _ free _ && echo "$free"; })
if [ "$free" -lt $(($(wc -c <vault.db) / 512 + 65536)) ]; then
    echo "the volume has no room for a copy" >&2
    exit 1
fi
read_head() { dd if=vault.db bs=65536 count=2 2>/dev/null | sha256sum; }
command -v dd >/dev/null || exit
end=$(($(date +%s) + 20))
while :; do
    exec 3>.baoctl-store-copy
    exec <.baoctl-store-copy
    rm -f .baoctl-store-copy
    before=$(read_head)
    cat vault.db >&3 || exit
    [ "$before" != "$(read_head)" ] || break
    if [ "$(date +%s)" -ge "$end" ]; then
        echo "the server wrote during each copy" >&2
        exit 1
    fi
done
