# shellcheck shell=sh
# Read-only access to the Kubernetes API, with the pod's service account.

# api_get PATH: print the object. Returns 22 if the API refuses the request.
api_get() {
    host=${KUBERNETES_SERVICE_HOST:?}
    case $host in *:*) host="[$host]" ;; esac
    # The token goes through a pipe, to keep it off the command line.
    printf 'Authorization: Bearer %s\n' "$(cat /run/kula/api/token)" |
        curl --silent --show-error --fail --max-time 5 --retry 2 --noproxy '*' \
            --cacert /run/kula/api/ca.crt --header @- \
            "https://$host:${KUBERNETES_SERVICE_PORT:?}$1"
}
