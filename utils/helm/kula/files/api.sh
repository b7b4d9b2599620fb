# shellcheck shell=sh
# Access to the Kubernetes API, with the pod's service account.

# api PATH [CURL_OPTION ...]: print the answer. Fails on an HTTP error.
api() {
    host=${KUBERNETES_SERVICE_HOST:?}
    case $host in *:*) host="[$host]" ;; esac
    url=https://$host:${KUBERNETES_SERVICE_PORT:?}$1
    shift
    # The token goes through a pipe, to keep it off the command line.
    printf 'Authorization: Bearer %s\n' "$(cat /run/kula/api/token)" |
        curl --silent --show-error --fail --max-time 5 --retry 2 --noproxy '*' \
            --cacert /run/kula/api/ca.crt --header @- "$@" "$url"
}
