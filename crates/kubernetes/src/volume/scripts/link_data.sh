# Prepares `bao operator migrate` for files: links all data except the migration lock into one
# directory. It follows list_top.sh. $data: the directory of Raft, $directory: the output in it,
# $config: the text of the configuration.
umask 077
rm -rf "$data/.baoctl-migrate"
directory=$data/$directory
mkdir -p "$directory/source/core" "$directory/store"
for it in "$@"; do
    if [ "$it" != ./core ]; then ln -s "$PWD/$it" "$directory/source/$it"; fi
done
# `bao` refuses a directory with a migration lock, and writes its own lock.
for it in core/* core/.[!.]*; do
    if [ "$it" != core/_migration ] && [ -e "$it" ]; then ln -s "$PWD/$it" "$directory/source/$it"; fi
done
printf '%s' "$config" > "$directory/config.hcl"
