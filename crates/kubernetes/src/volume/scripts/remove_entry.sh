# Removes a file, and what an interrupted write of it left. It follows functions.sh. $1: the data
# directory, $2: the file in it.
set -eu
data=$1
file=$1/$2
rm -f "$file" "$file.temp"
if [ -d "$data" ]; then synced "$data"; fi
