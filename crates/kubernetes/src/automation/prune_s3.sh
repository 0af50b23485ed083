# shellcheck shell=sh disable=SC2154
# Follows the chart's agent, with its variables: reads its upload back, and only then removes old ones.
# $1 is the number of days that stay, $2 the agent's directory. An upload that was read back gets a mark
# beside it, and no file without that mark is ever removed.
set -eu
export LC_ALL=C
s3() {
    # shellcheck disable=SC2046
    s3cmd --host="$S3_HOST" --host-bucket="$S3_BUCKET" $(printenv S3CMD_EXTRA_FLAG) --no-progress "$@"
}
fail() {
    echo "$1: nothing is removed" >&2
    exit 1
}
[ $# = 2 ] || fail "the agent's directory is not named"
cd "$2"
new=$(find . -name 'bao_*.snapshot' | sort | tail -n 1 | cut -c3-)
[ -n "$new" ] || fail "the agent has saved no snapshot"
for member in meta.json state.bin; do
    sum=$(tar -xzOf "$new" "$member" | sha256sum | cut -c-64)
    tar -xzOf "$new" SHA256SUMS | grep -q "^$sum  $member" || fail "$new is no whole snapshot"
done
sum=$(sha256sum <"$new")
[ "$(s3 get "$S3_URI$new" - | sha256sum)" = "$sum" ] || fail "$S3_URI$new does not read back as it was saved"
echo "$sum" >checked
s3 put checked "$S3_URI$new.checked"
echo "read back $S3_URI$new"

all=$(s3 ls "$S3_URI")
echo "$all" |
    sed -En 's|.* (s3://[^ ]*/bao_([0-9]{4})-([0-9]{2})-([0-9]{2})-[0-9]+\.snapshot)\.checked$|\2\3\4 \1|p' |
    list_expired "$1" | while read -r name; do
    # The new one stays, also if the clock was set back.
    [ "$name" = "$S3_URI$new" ] || s3 del "$name" "$name.checked"
done
