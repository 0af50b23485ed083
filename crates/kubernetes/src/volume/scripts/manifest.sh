# Lists the data directory for `listing.rs`. It follows list_top.sh. First come names that are
# neither files nor directories, and an empty name. Then come the files in batches: their names,
# each ended by NUL, the output of `stat`, the digests, and the output of `stat` again.
if [ $# -eq 0 ]; then
    printf '\000codes 0 0 0\n'
    exit 0
fi
find "$@" ! -type d ! -type f -print0
odd=$?
printf '\000'
each='
printf "batch %s\n" $#
printf "%s\000" "$@"
stat -c "%s %i %Y %n" "$@"
sha256sum "$@"
stat -c "%s %i %Y %n" "$@"
echo end'
# Streams to the API server are slow with small pieces.
exec 4>&1
codes=$({
    {
        find "$@" -type f -print0
        echo $? >&3
    } | {
        xargs -0 -r -n 256 sh -c "$each" sh
        echo $? >&3
    } | dd ibs=64k obs=256k 2>/dev/null >&4
} 3>&1)
# Two lines become two words.
printf 'codes %s %s %s\n' $odd $codes
