# KILL does not reach process 1 of a container from within it; QUIT ends a Go program wherever it
# is.
for it in /proc/[0-9]*; do
    read -r name 2>/dev/null <"$it/comm" || continue
    case $name in bao | vault) kill -QUIT "${it#/proc/}" ;; esac
done
