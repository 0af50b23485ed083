# Prepares `bao operator migrate` for a pebbledb store, as link_data.sh does for files. It copies
# the store without the migration lock. It follows store.sh. $directory: the output, $config: the
# text of the configuration.
cd "$1"
umask 077
rm -rf .baoctl-migrate
mkdir -p "$directory/store"
copy_store . "$directory/source"
printf '%s' "$config" > "$directory/config.hcl"
