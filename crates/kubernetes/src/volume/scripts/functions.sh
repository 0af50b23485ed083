# Functions for scripts that change the data directory $data.
synced() { sync -f "$1" 2>/dev/null || sync; }
# If this runs as root, the server's own user must still be able to read new files.
owned() { if [ "$(id -u)" = 0 ]; then chown "$(stat -c %u:%g "$data")" "$@"; fi; }
