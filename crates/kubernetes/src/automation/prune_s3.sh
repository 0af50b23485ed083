# shellcheck shell=sh disable=SC2154
# Removes old snapshots of the chart's agent, with its variables. $1 is the number of days that stay.
set -eu
export LC_ALL=C
s3() {
    # shellcheck disable=SC2046
    s3cmd --host="$S3_HOST" --host-bucket="$S3_BUCKET" $(printenv S3CMD_EXTRA_FLAG) "$@"
}
all=$(s3 ls "$S3_URI")
echo "$all" |
    sed -En 's|.* (s3://[^ ]*/bao_([0-9]{4})-([0-9]{2})-([0-9]{2})-[0-9]+\.snapshot)$|\2\3\4 \1|p' |
    list_expired "$1" | while read -r name; do s3 del "$name"; done
