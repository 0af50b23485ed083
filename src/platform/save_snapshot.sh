# shellcheck shell=sh disable=SC2154
# Saves a Raft snapshot in DIRECTORY, verifies its checksums, and keeps the newest KEEP of PREFIX.
# The arguments are those of the login. HOME is private and in memory: it gets the token.
# No variable has braces, which Flux would replace.
set -eu
umask 077
export BAO_ADDR BAO_MAX_RETRIES=0 BAO_CLIENT_TIMEOUT=30m LC_ALL=C
cd "$DIRECTORY"
find . -maxdepth 1 -name ".$PREFIX.??????" -mmin +60 -exec rm {} +
part=$(mktemp ".$PREFIX.XXXXXX")
trap 'rm -f "$part"' EXIT

save() {
    # Without a leader among them, the last one is asked.
    for BAO_ADDR in $ADDRESSES; do
        leads=$(BAO_CLIENT_TIMEOUT=5s "$BAO" read -field=is_self sys/leader 2>/dev/null)
        [ "$leads" != true ] || break
    done
    "$BAO" write -field=token auth/baoctl-backup/login "$@" >"$HOME/.vault-token" || return
    "$BAO" operator raft snapshot save "$part" || return
    for member in meta.json state.bin; do
        sum=$(tar -xzOf "$part" "$member" | sha256sum | cut -c-64)
        tar -xzOf "$part" SHA256SUMS | grep -q "^$sum  $member" && continue
        echo "the checksum of $member is wrong" >&2
        return 1
    done
}
# An election takes some seconds.
save "$@" || { sleep 10 && save "$@"; } || { sleep 20 && save "$@"; }

new=$PREFIX-$(date -u +%Y%m%dT%H%M%SZ).snap
sync "$part"
mv "$part" "$new"
sync .
echo "saved $DIRECTORY/$new"
# The new one stays, also if the clock was set back.
find . -maxdepth 1 -type f ! -name "$new" | grep -Ex "\./$PREFIX-[0-9]{8}T[0-9]{6}Z\.snap" |
    sort -r | tail -n "+$KEEP" | xargs rm -f
