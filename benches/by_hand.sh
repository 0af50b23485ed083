#!/usr/bin/env bash
# What a user types instead of each command of baoctl. It checks nothing, and waits no longer than it must.
#
# It runs in a directory with `file`, the source's data, and `keys`: its root token, then 3 of its 5 shares. `ports` has
# two for each member. BAO is the program; RAFT_OPTIONS are further lines of the stanza.
set -euo pipefail
mapfile -t keys <keys
mapfile -t ports <ports
export BAO_TOKEN=${keys[0]}
shares=("${keys[@]:1:3}")

address() { echo "http://127.0.0.1:${ports[2 * $1]}"; }
peer() { echo "127.0.0.1:${ports[2 * $1 + 1]}"; }
on() { BAO_ADDR=$(address "$1") "$BAO" "${@:2}"; }
get() { curl -sf --noproxy '*' -H "X-Vault-Token: $BAO_TOKEN" "$(address "$1")/v1/$2"; }
has() { [[ $(get "$1" "$2") == *"$3"* ]]; }

await() {
    local end=$((SECONDS + 300))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < end)) || { echo "gave up: $*" >&2 && exit 1; }
        sleep 0.05
    done
}

raft() {
    echo "path = \"data-$1\" node_id = \"$1\" performance_multiplier = \"1\""
}

# start MEMBER [file]
start() {
    mkdir -p "data-$1"
    {
        echo "api_addr = \"$(address "$1")\" cluster_addr = \"https://$(peer "$1")\""
        echo "listener \"tcp\" { address = \"127.0.0.1:${ports[2 * $1]}\" cluster_address = \"$(peer "$1")\" tls_disable = true }"
        if [[ ${2:-} == file ]]; then
            echo 'storage "file" { path = "file" }'
        else
            echo "storage \"raft\" { $(raft "$1") ${RAFT_OPTIONS:-} retry_join { leader_api_addr = \"$(address 0)\" } }"
        fi
        [[ ! -e seal.hcl ]] || cat seal.hcl
    } >"$1.hcl"
    "$BAO" server "-config=$1.hcl" </dev/null >>"$1.log" 2>&1 &
    echo $! >"$1.pid"
    disown
    await get "$1" sys/seal-status
}

# Nothing may reap a server whose script has ended.
has_ended() { [[ $(ps -o stat= -p "$1") != [^Z]* ]]; }

# stop SIGNAL MEMBER…
stop() {
    local member
    for member in "${@:2}"; do
        [[ -e $member.pid ]] || continue
        kill "-$1" "$(<"$member.pid")" || true
        await has_ended "$(<"$member.pid")"
        rm "$member.pid"
    done
}

# unseal MEMBER [-migrate]
unseal() {
    await has "$1" sys/seal-status '"initialized":true'
    for share in "${shares[@]}"; do on "$1" operator unseal "${@:2}" "$share" >/dev/null; done
}

leads() { get "$1" sys/health; }
find_leader() { for member in 0 1 2; do leads "$member" >/dev/null && echo "$member" && return; done; }
has_three_voters() { [[ $(get 0 sys/storage/raft/configuration | grep -o '"voter":true' | wc -l) == 3 ]]; }
follows() { has "$1" sys/leader '"leader_address":"http'; }

open_first() {
    start 0 "$@"
    unseal 0
    await leads 0
}

add_followers() {
    local joins=()
    for member in 1 2; do
        (
            start $member
            unseal $member
        ) &
        joins+=($!)
    done
    for join in "${joins[@]}"; do wait "$join"; done
    await has_three_voters
}

move_to_raft() {
    stop TERM 0
    mkdir -p data-0
    echo "storage_source \"file\" { path = \"file\" } storage_destination \"raft\" { $(raft 0) }
          cluster_addr = \"https://$(peer 0)\"" >migrate.hcl
    "$BAO" operator migrate -config=migrate.hcl >migrate.log 2>&1
    open_first
}

# The standbys first. With -migrate they get the seal, and the leader then unseals itself.
restart_each() {
    local leader member
    leader=$(find_leader)
    for member in 0 1 2; do
        [[ $member != "$leader" ]] || continue
        stop TERM $member
        start $member
        unseal $member "$@"
        await follows $member
    done
    on "$leader" operator step-down >/dev/null
    await eval "[[ \$(find_leader) == [^$leader] ]]"
    stop TERM "$leader"
    start "$leader"
    (($#)) || unseal "$leader"
    await follows "$leader"
}

case $1 in
# These prepare a command, and are not timed.
serve-files) open_first file ;;
move-first) move_to_raft ;;
lose-quorum) stop KILL 0 1 2 && rm -rf data-1 data-2 ;;
lose-all) stop KILL 0 1 2 && rm -rf data-? ;;

check) for pid in ?.pid; do on "${pid%.pid}" status >/dev/null; done ;;
migrate-raft)
    move_to_raft
    add_followers
    ;;
scale) add_followers ;;
rollback) stop TERM 2 1 0 && rm -rf data-? && open_first file ;;
cleanup) rm -rf file ;;
backup) on "$(find_leader)" operator raft snapshot save backup.snap ;;
restart | upgrade) restart_each ;;
repair)
    echo "[{\"id\": \"0\", \"address\": \"$(peer 0)\"}]" >data-0/raft/peers.json
    open_first
    add_followers
    ;;
restore)
    start 0
    mapfile -t made < <(on 0 operator init -key-shares=5 -key-threshold=3 | awk '/^(Unseal Key|Initial Root)/ {print $NF}')
    for share in "${made[@]:0:3}"; do on 0 operator unseal "$share" >/dev/null; done
    await leads 0
    BAO_TOKEN=${made[5]} on 0 operator raft snapshot restore -force backup.snap
    await has 0 sys/seal-status '"sealed":true'
    unseal 0
    await leads 0
    add_followers
    ;;
rotate-keys)
    leader=$(find_leader)
    nonce=$(on "$leader" operator rotate-keys -init -key-shares=5 -key-threshold=3 | awk '/^Nonce/ {print $NF}')
    for share in "${shares[@]}"; do on "$leader" operator rotate-keys "-nonce=$nonce" "$share"; done >rotated
    { echo "$BAO_TOKEN" && awk '/^Key [0-9]:/ {print $NF}' rotated; } >keys
    ;;
migrate-seal) cp "$2" seal.hcl && restart_each -migrate ;;
*) echo "unknown command $1" >&2 && exit 2 ;;
esac
