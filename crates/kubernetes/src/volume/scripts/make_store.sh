# shellcheck shell=sh
# Makes a pebbledb store of the files in $1, beside them. It follows unpack_data.sh. $parallel: the
# option for parallel entries.
cd "${1%/*}" || exit
rm -rf store failed
mkdir store
printf 'storage_source "file" {\n  path = "files"\n}\nstorage_destination "pebbledb" {\n  path = "store"\n}\n' >config.hcl
{ bao operator migrate "${parallel:?}" -config=config.hcl 2>&1 || : >failed; } | tee log
if [ -e failed ]; then
    tail -n 3 log >&2
    exit 1
fi
