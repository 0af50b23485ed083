# shellcheck shell=sh disable=SC2154
# Counts the rows of a storage in PostgreSQL. It precedes external.sh, and needs $url and $table of
# the stanza. It prints `rows=NUMBER:KEY,KEY`, also into the file `rows`. The keys, in hex, are
# those of rows that no list may reach: the storage lists by `LIKE` on `parent_path`, and does not
# escape a backslash.
#
# A server's image has no `psql`. But its program has a client in the database engine, which reads
# the same variables and certificates as the storage. So a server in memory, on a private socket,
# gets the query as the statement of a role. Only an error returns text from there, so the query
# ends in a cast that fails, and its transaction is rolled back.
count_rows() (
    url=${VAULT_PG_CONNECTION_URL:-$(fill_in "$url")}
    if "$program" version | grep -q '^Vault'; then
        table=${table:-vault_kv_store}
    else
        table=${table:-openbao_kv_store} url=${BAO_PG_CONNECTION_URL:-$url}
    fi
    for name in $(env | sed -nE 's/^((BAO|VAULT)_[A-Za-z0-9_]*)=.*/\1/p'); do unset "$name"; done
    unset NOTIFY_SOCKET
    rm -rf count && mkdir count && cd count || exit
    printf 'disable_mlock = true\nstorage "inmem" {}\nlistener "unix" { address = "socket" }\n' >server.hcl
    "$program" server -config=server.hcl >server.log 2>&1 &
    server=$!
    trap 'kill -KILL $server 2>/dev/null; wait 2>/dev/null; cd .. && rm -rf count' EXIT
    for _ in $(seq 600); do
        if grep -q 'server started' server.log || ! kill -0 $server 2>/dev/null; then break; fi
        sleep 0.1
    done

    call() {
        verb=$1
        shift
        HOME=$PWD "$program" "$verb" -address=unix://socket "$@" >answer 2>&1
    }
    field() { printf %s "$keys" | tr -d ' \n' | sed -E "s/.*\"$1\":\[?\"([^\"]*)\".*/\1/"; }
    query="SELECT ('rows=' || count(1) || ':' || coalesce(array_to_string((
        array_agg(encode(convert_to(substr(path, 2) || key, 'UTF8'), 'hex') ORDER BY path, key)
        FILTER (WHERE strpos(parent_path, chr(92)) > 0 OR key = ''
            OR parent_path <> regexp_replace(path, '[^/]*/\$', '')))[1:20], ','), ''))::integer
        FROM \"$table\" WHERE path || key NOT IN ('/core/lock', '/core/migration')"
    keys=$(HOME=$PWD "$program" operator init -address=unix://socket -format=json \
        -key-shares=1 -key-threshold=1 2>answer) &&
        field root_token >.vault-token &&
        field unseal_keys_b64 | call write sys/unseal key=- &&
        call write sys/mounts/database type=database &&
        printf %s "${url:-postgres://}" | call write database/config/storage connection_url=- \
            plugin_name=postgresql-database-plugin allowed_roles=count verify_connection=false &&
        call write database/roles/count db_name=storage creation_statements="$query" &&
        call read database/creds/count
    grep -m 1 -oE 'rows=[0-9]+:[0-9a-f,]*' answer >../rows && cat ../rows && exit
    [ -S socket ] || tail -n 3 server.log
    tail -n 6 answer
    echo "The rows of its table could not be counted."
    exit 1
)

