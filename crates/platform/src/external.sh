# shellcheck shell=sh disable=SC2154
# Copies, locks or unlocks an external storage with `operator migrate`. The lines before it set
# $task, $program, $work, $config, and $narrow: the same stanza with two connections. The last line
# of its output is `done` if it succeeded.
#
# That program sets the migration lock while it copies, and no server starts while that is set. So
# this script runs to its end, whatever happens to its caller.
trap '' HUP PIPE TERM
umask 077
cd "$work" || exit
while read -r earlier <busy && kill -0 "$earlier"; do
    echo waiting
    sleep 1
done 2>/dev/null
echo $$ >busy
command -v "$program" >/dev/null || program=vault
unset BAO_LOG_LEVEL VAULT_LOG_LEVEL BAO_LOG_FORMAT VAULT_LOG_FORMAT
# The charts replace these words when a server starts.
fill_in() { printf %s "$1" | sed "s|HOST_IP|${HOST_IP:-&}|g; s|POD_IP|${POD_IP:-&}|g"; }
config=$(fill_in "$config")
narrow=$(fill_in "$narrow")

# The program waits for ever for a storage that stops answering.
(
    trap 'kill -KILL $!; wait; exit' USR1
    while :; do
        sleep 30 &
        wait
        echo waiting
        before=${now:-} now=$(cat child && wc -c <log)
        if [ "$now" = "$before" ] && read -r pid <child && kill -KILL "$pid"; then
            echo "The storage did not answer for 30 s."
        fi
    done
) 2>/dev/null &
# Inside a container systemd does not notice the end of a process that is left.
trap 'kill -USR1 $!; wait; rm -rf partial busy' EXIT

# Copies into the directory $1. The credentials get into no file and no argument.
migrate() {
    to=$1
    shift
    printf '%s\nstorage_destination "file" { path = "%s" }\n' "$config" "$to" |
        sh -c 'echo $$ >child; exec "$@"' sh "$program" operator migrate -config=/dev/stdin "$@" 2>&1
    rm -f child
}

has() { grep -qE "$1" log; }

fail() {
    grep -v 'copied key' log | tail -n 6
    echo "$1"
    return 1
}

unlock() {
    for pause in 1 3 9 0; do
        migrate partial -reset >log
        if has '^Success'; then return; fi
        sleep "$pause"
    done
    fail "Its migration lock may still be set: then no server starts on it."
}

# No command only sets the lock, but a copy that dies leaves it. The closed pipe ends this one.
lock() {
    config=$narrow
    for _ in $(seq 20); do
        migrate partial | grep -m 1 -E 'copied key|^Error' >log
        if has 'migration in progress'; then return; fi
        has 'copied key' || break
    done
    fail "Its migration lock could not be set."
}

copy() {
    rm -rf files && mkdir files || return
    migrate files >log
    if has '^Error.*migration in progress'; then
        fail "Another migration runs, was killed, or has moved this data."
    elif has '^Error (loading|migrating: error (mounting|checking))'; then
        fail "Nothing was copied."
    # Each worker needs a connection, and the error of one that gets none may be hidden.
    elif has '^Error migrating' && ! has '^==> Migration shutdown' && [ "$config" != "$narrow" ]; then
        config=$narrow
        unlock && copy
    # After a signal it exits with 0. An entry that fails may show only as `context canceled`.
    elif ! has '^Success' || has '^==> Migration shutdown'; then
        fail "The copy ended early, after $(grep -c 'copied key' log) entries."
        if has 'context canceled'; then
            echo "Either the storage allows fewer than two more connections, or an entry cannot be a file."
        fi
        [ "$task" = copy_locked ] || unlock
        return 1
    elif grep -m 1 -E 'copied key.*/\.?/' log; then
        fail "No file can have the name of this entry: rename it."
    elif [ "$(grep -c 'copied key' log)" != "$(find files -type f | grep -c '^files/')" ]; then
        fail "The copy lacks the files of some entries."
    fi
}

copy_locked() {
    unlock && copy
    copied=$?
    lock && return "$copied"
}

"$task" && echo 'done'
