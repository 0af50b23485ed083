# Leaves out files at the top that no server wrote, such as an audit log of many GiB. It follows
# list_top.sh.
for it; do
    shift
    case $it in
    ./_*) ;;
    *) [ -d "$it" ] || continue ;;
    esac
    set -- "$@" "$it"
done
