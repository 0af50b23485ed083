# shellcheck shell=sh
# Follows routes through vault.db: see live_store.rs of baoctl-storage. $1: the data directory, $2: the
# size of a page, $3: the length of the input. Each line of that is a route: the length of a page, the
# offset in it of the next page's id, the length of that page, and so on.
cd "$1" || exit
size=$2
total=$(($(stat -c %s vault.db) / size))
# Each of the first two pages names a root and, four numbers later, its transaction.
read_heads() { od -An -v -tu8 -j32 -N$((size + 40)) vault.db; }
choose_head() {
    page=$1 transaction=$5
    shift $((size / 8))
    [ "$5" -lt "$transaction" ] || page=$1 transaction=$5
}
follow() {
    before=$(read_heads) || exit
    # shellcheck disable=SC2086
    choose_head $before
    while :; do
        # A route that is no longer right may lead out of the file.
        [ "$page" -lt "$total" ] || page=0
        beyond=$((page + $1 > total ? page + $1 - total : 0))
        dd if=vault.db bs="$size" skip="$page" count=$(($1 - beyond)) 2>/dev/null || exit
        [ "$beyond" = 0 ] || head -c $((beyond * size)) /dev/zero
        [ $# -gt 1 ] || break
        page=$(($(od -An -tu4 -j$((page * size + $2)) -N4 vault.db)))
        shift 2
    done
    [ "$before" = "$(read_heads)" ] || transaction=0
    printf '%020d' "$transaction"
}
head -c "$3" | while read -r route; do
    # shellcheck disable=SC2086
    follow $route
done
