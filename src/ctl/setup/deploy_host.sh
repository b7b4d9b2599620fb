#!/bin/sh
# deploy_host.sh STEP ARGUMENT...: what kula-ctl deploy does on a host. It is
# part of kula-ctl, and remote.sh sends it. It may use only what the previous
# release's kula-ctl has. deploy_host.c reads its output.
set -eu

if [ "$0" != kula-deploy ] && [ "$(id -u)" != 0 ]; then
    # remote.c recognises sudo's messages in English.
    LC_ALL=C exec sudo -n sh -c "$0" kula-deploy "$@"
fi

# This separates our output from that of ssh, the login shell and sudo. The
# user sees a restart's standard error directly.
echo '== kula deploy =='
[ "$1" = restart ] || echo '== kula deploy ==' >&2

# The archive's programs are there, and Red Hat's sudo leaves that folder out.
PATH=$PATH:/usr/local/bin
# Without these, kula-ctl uses the host's own ring file and node.
unset KULA_RING KULA_URL REDISCLI_AUTH
installed=/etc/kula/ring
# A new client port waits for a restart. Until then, kula-ctl reaches the node
# only with the former file, so that is kept.
former=$installed.running
uses_former=false

complain() {
    echo "$1" >&2
    exit 1
}

ctl() {
    if $uses_former; then set -- "$@" --ring "$former" -h 127.0.0.1; fi
    kula-ctl "$@"
}

find_node() {
    if [ ! -f "$former" ]; then
        return
    elif kula-ctl version >/dev/null 2>&1; then
        rm "$former"
    else
        uses_former=true
    fi
}

inspect() {
    command -v kula-ctl >/dev/null ||
        complain "kula-ctl is not installed in root's PATH ($PATH)"
    # This shows why a program cannot start, such as a missing library.
    kula-ctl --version >/dev/null
    [ -e "$installed" ] ||
        complain "it has no $installed; run 'kula-ctl join' there first"
    find_node
    ctl nodes --json 2>/dev/null || true
    echo '== ring file =='
    cat "$installed"
}

# install_file DIGEST SECONDS same-port|new-port: install the ring file from the
# standard input, and wait until the node reports its digest.
install_file() {
    if [ "$3" = new-port ] && [ ! -f "$former" ]; then
        cp -p "$installed" "$former"
    fi
    kula-ctl join
    systemctl reload kula-server ||
        complain 'It has the file, but its node does not run.'
    find_node
    end=$(($(date +%s) + $2))
    seen=
    while [ "$(date +%s)" -lt "$end" ]; do
        sleep 0.1
        seen=$(ctl nodes --json 2>/dev/null) || continue
        case $seen in *"$1"*) break ;; esac
    done
    printf %s "$seen"
}

# fail_restart WORDS: only the output of the command that failed is kept.
fail_restart() {
    printf '%s %s' "$1" "$said"
    exit 1
}

# restart SECONDS permit|outage
restart() {
    find_node
    if [ "$2" = permit ]; then
        said=$(ctl safe-to-stop --reserve --wait)
    else
        # Exit code 5 is for the quorum. 1 means that the node could not return.
        said=$(ctl safe-to-stop --wait=1 2>&1) || [ $? = 5 ]
    fi || fail_restart 'not restarted:'
    said=$(systemctl restart kula-server 2>&1) ||
        fail_restart 'the restart failed:'
    # If the former port stays, it is used: later nodes may not have TLS yet.
    if $uses_former && ! ctl version >/dev/null 2>&1; then uses_former=false; fi
    if ! said=$(ctl status --wait="$1"); then
        said=$(printf '%s\n' "$said" | head -n 1)
        fail_restart 'restarted, but:'
    fi
    rm -f "$former"
}

step=$1
shift
case $step in
inspect) inspect ;;
install) install_file "$@" ;;
restart) restart "$@" ;;
ask) find_node && ctl "$@" --json ;;
*) complain "unknown step $step" ;;
esac
