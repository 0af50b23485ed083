# Writes the data directory as a tar stream. It follows list_top.sh.
if [ $# -eq 0 ]; then
    head -c 1024 /dev/zero
    exit
fi
# `tar` writes small pieces, with which streams to the API server are slow.
exec 4>&1
code=$({
    {
        tar -cf - "$@"
        echo $? >&3
    } | dd ibs=64k obs=1024k 2>/dev/null >&4
} 3>&1)
exit "$code"
