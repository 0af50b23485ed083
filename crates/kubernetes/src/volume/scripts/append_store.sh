# shellcheck shell=sh
# Adds the standard input to an unfinished store. $1: the data directory, $2: the length that the
# store has, $3: the length of the input.
set -eu
umask 077
mkdir -p "$1"
cd "$1"
if [ "$2" = 0 ]; then
    rm -rf .baoctl-migrate
    mkdir .baoctl-migrate
fi
head -c "$3" >> .baoctl-migrate/vault.db
