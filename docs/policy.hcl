# The smallest policy for the token that you give to `baoctl`, if it is not a root token:
#
#   baoctl docs policy | bao policy write baoctl -
#   bao token create -orphan -policy=baoctl -ttl=336h
#
# Create an orphan: any other token is revoked together with its parent. Delete the policy and the
# token after `baoctl cleanup`, not earlier: a rollback needs them. `baoctl check` lists missing
# rights.

# Lifetime and rights of the token: read before anything else, and again before the seal.
path "auth/token/lookup-self" { capabilities = ["read"] }
path "sys/capabilities-self" { capabilities = ["update"] }

# Mounts, auth methods, audit devices and policies: read from the source, and compared on each
# voter.
path "sys/mounts" { capabilities = ["read"] }
path "sys/auth" { capabilities = ["read"] }
path "sys/audit" { capabilities = ["read", "sudo"] }
path "sys/policies/acl" { capabilities = ["list"] }

# `baoctl reseed` also needs `list` on "<mount>/metadata/*" of each versioned key-value mount, to
# list the lost secrets by name.

# `baoctl scale`, `repair`, `join` and `--host` with several machines also need `update` on
# "sys/storage/raft/remove-peer", and `update` with `sudo` on "sys/step-down": a rollback removes the
# new members.

# The outage begins.
path "sys/seal" { capabilities = ["update", "sudo"] }

# A write that expires after a second. Each voter must have it before its entries are compared.
path "sys/wrapping/wrap" { capabilities = ["update"] }

# The voters of the new cluster, counted after the restore.
path "sys/storage/raft/configuration" { capabilities = ["read"] }
path "sys/storage/raft/autopilot/state" { capabilities = ["read"] }

# With the next line, new members vote up to 9 s sooner. The run gives the setting its value back.
#
# path "sys/storage/raft/autopilot/configuration" { capabilities = ["read", "update"] }

# All entries of each voter, for the comparison. A snapshot is encrypted and cannot be read without
# the unseal shares.
path "sys/storage/raft/snapshot" { capabilities = ["read"] }

# `baoctl upgrade`, `restart` and `migrate-seal` also need the next lines: remove their `# `. The
# leader steps down, and `upgrade` reads which plugins are registered. So do `check` and a migration
# on servers with a `plugin_directory`. To ask a mount needs no right.
#
# path "sys/step-down" { capabilities = ["update", "sudo"] }
# path "sys/plugins/catalog" { capabilities = ["read"] }
#
# With child namespaces they read the seal and the mounts of each. For each deeper level, repeat the
# last four lines with one more `+/` in front.
#
# path "sys/namespaces" { capabilities = ["list"] }
# path "sys/namespaces/+/seal-status" { capabilities = ["read"] }
# path "+/sys/namespaces" { capabilities = ["list"] }
# path "+/sys/namespaces/+/seal-status" { capabilities = ["read"] }
# path "+/sys/mounts" { capabilities = ["read"] }
# path "+/sys/auth" { capabilities = ["read"] }

# A source on PostgreSQL or Consul also needs `read` on "sys/ha-status".

# `baoctl rotate-keys` also needs `read`, `update` and `delete` on "sys/rotate/root/*", or with
# auto-unseal on "sys/rotate/recovery/*".

# A migration to unseal shares after new recovery keys also needs `update` with `sudo` on
# "sys/raw/core/shamir-kek".

# `baoctl backup --schedule` also needs these. They let a token give any right to that login.
#
# path "sys/policies/acl/baoctl-backup" { capabilities = ["create", "update", "delete"] }
# path "sys/auth/baoctl-backup*" { capabilities = ["create", "update", "delete", "sudo"] }
# path "auth/baoctl-backup/*" { capabilities = ["create", "update"] }
