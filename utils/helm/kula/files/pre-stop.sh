#!/bin/sh
# pre-stop.sh DELAY LIMIT: a pod's preStop hook. Both are seconds.
#
# Kubernetes does not say why a pod ends, so this reads the StatefulSet's replica
# count. A pod beyond it leaves the ring. Any other waits for its permit to stop.
# Kubernetes sends SIGTERM when this script ends, whatever its exit status.
set -u
# shellcheck source=/dev/null
. /etc/kula/api.sh

# The longest wait for a permit that will probably never be granted.
HOPELESS_S=20
began=$(date +%s)
ordinal=${POD_NAME##*-}
stateful_set=${POD_NAME%-*}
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

query() {
    printf %s "$status" | jq -r --arg pod "$POD_NAME" "$@"
}

# Print the replica count, "gone" after an uninstall, or "unknown".
read_replicas() {
    path=/apis/apps/v1/namespaces/$POD_NAMESPACE/statefulsets/$stateful_set/scale
    scale=$(api_get "$path")
    case $? in
    0) printf %s "$scale" | jq '.spec.replicas // 0' ;;
    22) echo gone ;;
    *) echo unknown ;;
    esac
}

# A surplus pod that is down runs no hook, and would block the others' leaving.
# shellcheck disable=SC2016
remove_dead_surplus() {
    dead=$(query --argjson keep "$1" --arg prefix "$stateful_set-" '.nodes[]
        | select(.health == "down" and (.name | startswith($prefix)))
        | select((.name | ltrimstr($prefix) | tonumber?) >= $keep) | .number')
    # shellcheck disable=SC2086
    [ -z "$dead" ] || kula-ctl remove $dead --yes
}

reserve() {
    verdict=$(kula-ctl safe-to-stop --reserve 2>&1) && finish "$verdict"
    say "$verdict"
}

scale_down() {
    keep=$(($1 > copies ? $1 : copies))
    if [ "$ordinal" -ge "$keep" ]; then
        remove_dead_surplus "$keep"
        # The server exits by itself when it has left.
        [ "$role" = leaving ] || say "$(kula-ctl leave "$POD_NAME" --yes 2>&1)"
    elif [ "$members" -le "$keep" ]; then
        # The ring needs this node for its copies, so it stays a member.
        reserve
    fi
}

# shellcheck disable=SC2016
step() {
    role=$(query '[.nodes[] | select(.name == $pod and .number > 0)]
        | max_by(.number) | .role // "none"')
    copies=$(query .replicas)
    members=$(query '.nodes | length')
    if [ "$role" = none ] || [ "$members" -le 1 ]; then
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
        ! has_waited "$HOPELESS_S" || finish "stopping without a permit"
    fi
}

sleep "$1"
until has_waited "$2"; do
    status=$(kula-ctl status --json 2>/dev/null)
    case $? in
    3) finish "the server is not running" ;;
    4) finish "kula-ctl cannot log in: $status" ;;
    esac
    if [ "$(query 'has("nodes")')" = true ]; then step; else say "$status"; fi
    sleep 1
done
finish "the grace period is over; stopping although that may not be safe"
