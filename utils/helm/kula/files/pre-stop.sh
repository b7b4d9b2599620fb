#!/bin/sh
# pre-stop.sh DELAY LIMIT: a pod's preStop hook. Both are seconds.
#
# Kubernetes does not say why a pod ends, so this reads the StatefulSet's replica
# count. A pod beyond it leaves the ring. Any other waits for its permit to stop.
# Kubernetes sends SIGTERM when this script ends, whatever its exit status.
#
# A pod that is not a member yet ends at once. The wait is at most HOPELESS_S if the
# release was uninstalled, `copies` is below 3, or the node rejects the pod's password.
set -u
# shellcheck source=/dev/null
. /etc/kula/api.sh

# The longest wait for a permit that will probably never be granted.
HOPELESS_S=20
began=$(date +%s)
delay=$1
ordinal=${POD_NAME##*-}
stateful_set=${POD_NAME%-*}
scale_path=/apis/apps/v1/namespaces/$POD_NAMESPACE/statefulsets/$stateful_set/scale
hopeless_since=
said=

say() {
    [ "$1" = "$said" ] || printf 'pre-stop: %s\n' "$1"
    said=$1
}

finish() {
    say "$1"
    exit 0
}

has_waited() {
    [ $(($(date +%s) - began)) -ge "$1" ]
}

# Note that this round was hopeless. Return true if all recent ones were.
stays_hopeless() {
    is_hopeless=true
    : "${hopeless_since:=$(date +%s)}"
    [ $(($(date +%s) - hopeless_since)) -ge "$HOPELESS_S" ]
}

query() {
    printf %s "$status" | jq -r "$@"
}

# Print the replica count, "gone" after an uninstall, or "unknown".
# An uninstall also deletes the service account and its role.
read_replicas() {
    scale=$(api "$scale_path" --write-out '%{http_code}')
    case $?:$scale in
    0:*200) printf %s "${scale%200}" | jq '.spec.replicas // 0' ;;
    *:401 | *:403 | *:404) echo gone ;;
    *) echo unknown ;;
    esac
}

# An autoscaler would go on taking pods from a ring that cannot spare them.
undo_scale_down() {
    say "the ring cannot shrink; raising the replica count again"
    api "$scale_path" --request PATCH --output /dev/null \
        --header 'Content-Type: application/json-patch+json' \
        --data "$(jq -n --argjson old "$1" --argjson new $((ordinal + 1)) '[
            {op: "test", path: "/spec/replicas", value: $old},
            {op: "replace", path: "/spec/replicas", value: $new}]')"
}

# The server exits by itself when it has left. Exit code 8 is a refusal.
leave() {
    verdict=$(kula-ctl leave "$POD_NAME" --yes 2>&1)
    code=$?
    say "$verdict"
    if [ $code -eq 8 ] && [ -e /etc/kula/autoscaled ] && stays_hopeless; then
        undo_scale_down "$1"
    fi
}

# list_surplus KEEP CONDITION: print the numbers of such members.
# shellcheck disable=SC2016
list_surplus() {
    query --argjson keep "$1" --arg prefix "$stateful_set-" '.nodes[]
        | select(.name | startswith($prefix))
        | select((.name | ltrimstr($prefix) | tonumber?) >= $keep)
        | select('"$2"') | .number'
}

# A surplus pod that is down runs no hook, and would block the others' leaving.
remove_dead_surplus() {
    dead=$(list_surplus "$1" '.health == "down"')
    # shellcheck disable=SC2086
    [ -z "$dead" ] || kula-ctl remove $dead --yes
}

# One that has just died is not down yet. If the others left first, nobody would
# remove it.
awaits_silent_surplus() {
    ! has_waited $((delay + HOPELESS_S)) &&
        [ -n "$(list_surplus "$1" '.answers == false and .health != "down"')" ]
}

# During an upgrade, the mounted configuration is meant for the next pod. So
# --force leaves it unchecked.
reserve() {
    verdict=$(kula-ctl safe-to-stop --reserve --force 2>&1) && finish "$verdict"
    say "$verdict"
}

scale_down() {
    keep=$(($1 > copies ? $1 : copies))
    if [ "$ordinal" -ge "$keep" ]; then
        remove_dead_surplus "$keep"
        [ "$role" = leaving ] || awaits_silent_surplus "$keep" || leave "$1"
    elif [ "$members" -le "$keep" ]; then
        # The ring needs this node for its copies, so it stays a member.
        reserve
    fi
}

# shellcheck disable=SC2016
step() {
    # The name would not do: an earlier pod that had it may still be a member.
    number=$(kula-ctl nodes --json 2>/dev/null | jq '.nodes[]? | select(.self).number')
    [ -n "$number" ] || return
    role=$(query --argjson own "$number" '.nodes[] | select(.number == $own).role')
    copies=$(query 'if .replicas_mode == "auto" then 3 else .replicas end')
    members=$(query '.nodes | length')
    if [ "$number" -eq 0 ] || [ "$members" -le 1 ]; then
        finish "no other node depends on this one"
    fi
    replicas=$(read_replicas)
    case $replicas in
    0) finish "the whole ring stops" ;;
    gone | unknown) ;;
    *) [ "$ordinal" -lt "$replicas" ] || { scale_down "$replicas"; return; } ;;
    esac
    reserve
    if [ "$replicas" = gone ] || [ "$copies" -lt 3 ]; then
        ! stays_hopeless || finish "stopping without a permit"
    fi
}

sleep "$delay"
until has_waited "$2"; do
    is_hopeless=false
    status=$(kula-ctl status --json 2>/dev/null)
    # A node at maxclients can also give exit code 3, by closing the connection.
    case $?:$status in
    3:*"Connection refused"*) finish "the server is not running" ;;
    4:*) ! stays_hopeless || finish "kula-ctl cannot log in: $status" ;;
    esac
    if [ "$(query 'has("nodes")')" = true ]; then step; else say "$status"; fi
    $is_hopeless || hopeless_since=
    sleep 1
done
finish "the grace period is over; stopping although that may not be safe"
