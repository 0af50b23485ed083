# shellcheck shell=sh
# Reads path $5 of the transit server $2, with the seal's token $1, CA $3 and namespace $4.
export HOME="${HOME:-/tmp}"
umask 077
case $1 in
env://*[!A-Za-z0-9_]*) ;;
env://*) eval "printf %s \"\$${1#env://}\"" ;;
file://*) cat "${1#file://}" ;;
*) printf %s "${BAO_TOKEN:-$VAULT_TOKEN}" ;;
esac >"$HOME/.vault-token"
unset BAO_TOKEN VAULT_TOKEN
bao read -format=json -address="$2" ${3:+"-ca-cert=$3"} ${4:+"-namespace=$4"} "$5"
