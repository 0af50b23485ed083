# Writes the standard input to a file. It follows functions.sh. $1: the data directory, $2: the file
# in it, $3: the length of the input.
set -eu
umask 077
data=$1
file=$1/$2
mkdir -p "${file%/*}"
head -c "$3" > "$file.temp"
if [ "$(wc -c < "$file.temp")" -ne "$3" ]; then
    rm -f "$file.temp"
    echo "the input is incomplete" >&2
    exit 1
fi
owned "${file%/*}" "$file.temp"
synced "$file.temp"
mv -f "$file.temp" "$file"
synced "$file"
