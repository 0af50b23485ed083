# shellcheck shell=sh disable=SC2154
# Saves a Raft snapshot in DIRECTORY, verifies its checksums, and removes expired ones of PREFIX.
# The arguments are those of the login. HOME is private and in memory: it gets the token.
# No variable has braces, which Flux would replace.
set -eu
umask 077
export BAO_ADDR BAO_MAX_RETRIES=0 BAO_CLIENT_TIMEOUT=30m LC_ALL=C
# A job has that file in front of this one. In a checkout it lies beside it.
# shellcheck source=/dev/null
command -v list_expired >/dev/null || . "$(dirname "$0")/list_expired.sh"
for program in tar gzip sha256sum find xargs sed; do
    command -v "$program" >/dev/null && continue
    echo "the job needs $program: install it, or name an image with it and bao by --helper-image" >&2
    exit 1
done
# A server shows its old certificate until a reload, so its issuer counts too.
issuer=$(printenv ISSUER || true)
if [ -r "$issuer" ]; then
    { cat "$BAO_CACERT" && echo && cat "$issuer"; } >"$HOME/ca.pem"
    export BAO_CACERT="$HOME/ca.pem"
fi
cd "$DIRECTORY"

# Removes what `list_expired` names, but for $1 and the last snapshot that baoctl has verified.
remove_expired() {
    verified=$(cat ".$PREFIX.verified" 2>/dev/null || echo none)
    find . -maxdepth 1 -type f | sed -En "s|^\./($PREFIX-([0-9]{8}T[0-9]{6}Z)\.snap)\$|\2 \1|p" |
        list_expired "$KEEP" | grep -Fxv -e "$1" -e "$verified" | xargs rm -f
}
# A lower KEEP makes room on a full volume.
remove_expired none
find . -maxdepth 1 -name ".$PREFIX.??????" -mmin +60 -exec rm {} +
part=$(mktemp ".$PREFIX.XXXXXX")
trap 'rm -f "$part"' EXIT

# Each host has a job of its own, and LEFT names the file that marks one without a snapshot.
left=$(printenv LEFT || true)
has_redirected=false

# Any standby redirects for a moment after an election, so only the second time counts.
leave_to_leader() {
    echo "$BAO_ADDR is a standby that leaves snapshots to the leader" >&2
    if [ -n "$left" ] && "$has_redirected"; then
        touch "$left"
        exit
    fi
    has_redirected=true
}

# `sys/leader` has no `is_self` on a standby.
is_standby() {
    "$BAO" status -format=table | grep -q '^HA Mode  *standby'
}

# A standby that forwards each request says that it leads, and gives no snapshot: the next is asked.
save() {
    has_asked=false
    for BAO_ADDR in $ADDRESSES; do
        leads=$(BAO_CLIENT_TIMEOUT=5s "$BAO" read -field=is_self sys/leader 2>/dev/null)
        [ "$leads" = true ] || continue
        has_asked=true
        ask_member "$@" && return
    done
    # Without a leader among them, the last one is asked.
    ! "$has_asked" && ask_member "$@"
}

ask_member() {
    "$BAO" write -field=token auth/baoctl-backup/login "$@" >"$HOME/.vault-token" || return
    : >"$part"
    if ! said=$(BAO_DISABLE_REDIRECTS=true "$BAO" operator raft snapshot save "$part" 2>&1); then
        # So `bao` reports a redirect.
        if is_standby && [ ! -s "$part" ] && echo "$said" | grep -q 'incomplete snapshot'; then
            leave_to_leader
        else
            echo "$said" >&2
        fi
        return 1
    fi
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
[ -z "$left" ] || rm -f "$left"
echo "saved $DIRECTORY/$new"
# The new one stays, also if the clock was set back.
remove_expired "$new"
