# shellcheck shell=sh
# Reads lines "TIME NAME", where TIME starts with YYYYMMDD, and prints the names that may be removed.
# The files of the newest $1 times stay. No one has decrypted them, and all may have the same damage:
# so the first file of each of the last 4 weeks and 6 months that have one stays too.
list_expired() {
    sort | sed -E 's/^(......)(..)/\1 \2 &/' | {
        last_month='' last_week=''
        while read -r month day file; do
            case $day in
            0[1-7]) week=$month.1 ;;
            0[89] | 1[0-4]) week=$month.2 ;;
            1[5-9] | 2[01]) week=$month.3 ;;
            *) week=$month.4 ;;
            esac
            starts_week=0 starts_month=0
            [ "$week" = "$last_week" ] || starts_week=1
            [ "$month" = "$last_month" ] || starts_month=1
            last_month=$month last_week=$week
            echo "$file $starts_week $starts_month"
        done
    } | sort -r | {
        last_time='' times=0 weeks=0 months=0
        while read -r time name starts_week starts_month; do
            [ "$time" = "$last_time" ] || times=$((times + 1))
            last_time=$time weeks=$((weeks + starts_week)) months=$((months + starts_month))
            [ $((times <= $1 || starts_week && weeks <= 4 || starts_month && months <= 6)) = 1 ] ||
                echo "$name"
        done
    }
}
