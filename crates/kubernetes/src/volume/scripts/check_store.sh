# shellcheck shell=sh
# Refuses a store that has not arrived whole. It follows functions.sh. $1: the data directory, $3: the
# SHA-256 of the store.
set -eu
data=$1
store=$data/.baoctl-migrate/vault.db
sum=$(sha256sum < "$store")
if [ "${sum%% *}" != "$3" ]; then
    echo "the store has not arrived whole" >&2
    exit 1
fi
owned "$store"
synced "$store"
