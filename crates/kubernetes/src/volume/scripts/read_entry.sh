# Prints a file. $1: the data directory, $2: the file in it. Exit code 44: it does not exist.
file=$1/$2
if [ -e "$file" ]; then
    cat "$file"
    exit
fi
directory=${file%/*}
while [ ! -e "$directory" ]; do directory=${directory%/*}; done
if [ ! -x "$directory" ]; then
    echo "$directory cannot be read as user $(id -u)" >&2
    exit 1
fi
exit 44
