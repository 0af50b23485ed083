#!/bin/sh
# What a user types on Kubernetes instead of a command of baoctl. It checks nothing, and waits no longer than it must.
#
# NAMESPACE has the release, whose hook unseals each pod. CHART and VALUES make it three voters. TOKEN is the root token.
set -eu

kube() { kubectl -n "$NAMESPACE" "$@"; }
# on MEMBER WORD…
on() {
    pod=openbao-$1
    shift
    echo "$TOKEN" | kube exec -i "$pod" -- sh -c 'read -r BAO_TOKEN; export BAO_TOKEN; bao "$@"' sh "$@"
}

await() {
    end=$(($(date +%s) + 600))
    until "$@" >/dev/null 2>&1; do
        [ "$(date +%s)" -lt "$end" ] || { echo "gave up: $*" >&2 && exit 1; }
        sleep 0.2
    done
}

leads() { on "$1" read sys/leader | grep -q '^is_self *true'; }
follows() { on "$1" read sys/leader | grep -q '^leader_address *http'; }
has_three_voters() { [ "$(on 0 operator raft list-peers | grep -c 'true$')" = 3 ]; }
find_leader() { for member in 0 1 2; do leads $member && echo $member && return; done; }
has_stepped_down() { ! leads "$1"; }

replace() {
    kube delete pod "openbao-$1"
    await follows "$1"
}

case $1 in
    status) on 0 status ;;
    list-peers) on 0 operator raft list-peers ;;
    migrate-raft)
        on 0 operator seal
        kube exec -i openbao-0 -- sh -c 'cat >/tmp/migrate.hcl' <<'END'
storage_source "file" { path = "/openbao/data" }
storage_destination "raft" {
  path                   = "/openbao/data"
  node_id                = "openbao-0"
  performance_multiplier = 1
}
cluster_addr = "https://openbao-0.openbao-internal:8201"
END
        on 0 operator migrate -config=/tmp/migrate.hcl >/dev/null 2>&1
        helm -n "$NAMESPACE" upgrade openbao "$CHART" --reuse-values --values "$VALUES"
        kube delete pod openbao-0
        await has_three_voters
        ;;
    backup)
        leader=$(find_leader)
        on "$leader" operator raft snapshot save /tmp/saved.snap
        kube exec "openbao-$leader" -- cat /tmp/saved.snap >saved.snap
        ;;
    restart)
        leader=$(find_leader)
        for other in 0 1 2; do [ "$other" = "$leader" ] || replace $other; done
        on "$leader" operator step-down
        await has_stepped_down "$leader"
        replace "$leader"
        ;;
esac
