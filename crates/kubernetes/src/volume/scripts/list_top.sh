# Makes the data directory $1 the current one, and sets the arguments to the names at its top. Raft
# files, files of baoctl and the directories of other storages are left out.
cd "$1" || exit 1
set --
for it in * .[!.]* ..?*; do
    case $it in
    vault.db | raft | lost+found | raft-aside-* | .baoctl*) continue ;;
    audit | auth | core | logical | namespaces | sys) ;;
    *)
        for file in "$it"/vault.db "$it"/MANIFEST-[0-9]* "$it"/marker.format-version.*; do
            if [ -f "$file" ]; then continue 2; fi
        done
        ;;
    esac
    if [ -e "$it" ] || [ -L "$it" ]; then set -- "$@" "./$it"; fi
done
