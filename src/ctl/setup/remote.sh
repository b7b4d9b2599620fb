#!/bin/sh
# remote.sh DESTINATION PROGRAM ARGUMENT...: run the text of a shell program on
# a host, through ssh. The arguments must need no quotes. See remote.h.
set -eu
destination=$1

# The login shell may be csh or fish, which quote differently. So the program
# travels as one plain word. On the host, its $0 is its own text.
word=$(printf %s "$2" | base64 -w 0)
shift 2
# shellcheck disable=SC2016
decode='text=$(echo "$0" | base64 -d) && exec sh -c "$text" "$text" "$@"'
set -- -- "$destination" "sh -c '$decode' $word $*"

# As in git, a shell reads this variable.
if [ -n "${KULA_SSH-}" ]; then
    eval "$KULA_SSH" '"$@"'
    exit
fi

# Without timeouts, a dead host would hold up the others for minutes. But the
# user's own timeout wins, and a proxy may need long, such as for a login.
if ! ssh -G -- "$destination" </dev/null 2>/dev/null |
    grep -Eq '^(connecttimeout [0-9]|proxycommand |proxyjump )'; then
    set -- -o ConnectTimeout=10 "$@"
fi
exec ssh -T -o ServerAliveInterval=15 "$@"
