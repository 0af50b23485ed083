# shellcheck shell=sh
# Writes the standard input over the start of an unfinished store. $1: the data directory, $2: the
# length of the input.
set -eu
head -c "$2" 1<> "$1/.baoctl-migrate/vault.db"
