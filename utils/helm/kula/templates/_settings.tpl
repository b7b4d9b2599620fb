{{/*
The nodes' kula.conf. An upgrade changes no setting unless a value asks for that, so
several definitions consult the installed ConfigMap.
*/}}

{{/* Takes a list of the root context and a key. It is empty for a new release. */}}
{{- define "kula.installed" -}}
{{- $root := first . -}}
{{ lookup "v1" "ConfigMap" $root.Release.Namespace (include "kula.name" $root) | dig "data" (last .) "" }}
{{- end }}

{{/* Whether to use `replicas auto`. An installed ring keeps its choice. */}}
{{- define "kula.isAuto" -}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "kula.name" .) -}}
{{- if or .Values.copies .Values.ringSecret -}}
{{ eq (toString .Values.copies) "auto" }}
{{- else -}}
{{ or (not $live) (dig "data" "values.sh" "" $live | contains "AUTO_COPIES=true") }}
{{- end -}}
{{- end }}

{{/*
An installed ring keeps its line, or its lack of one. Otherwise an upgrade could
make a full cache refuse writes.
*/}}
{{- define "kula.policy" -}}
{{- $conf := include "kula.installed" (list . "kula.conf") -}}
{{- if and $conf (not .Values.maxmemoryPolicy) -}}
{{ regexFind `(?im)^[ \t]*maxmemory-policy[ \t].*` $conf | trim }}
{{- else -}}
maxmemory-policy {{ .Values.maxmemoryPolicy | default "noeviction" }}
{{- end -}}
{{- end }}

{{/* Pods with and without a ring file cannot connect to each other. */}}
{{- define "kula.checkRingSecret" -}}
{{- $conf := include "kula.installed" (list . "kula.conf") -}}
{{- $hadOne := hasPrefix "ring-file /run/kula/secret/ring\n" $conf -}}
{{- if and $hadOne (not .Values.ringSecret) -}}
{{- fail "this release was installed with ringSecret; set it again, or use --reuse-values" -}}
{{- else if and $conf (not $hadOne) .Values.ringSecret -}}
{{- fail "ringSecret cannot be added to an installed release; install another, and import the keys" -}}
{{- end -}}
{{- $logins := omit .Values.auth "enabled" | values | compact -}}
{{- if and .Values.ringSecret (or $logins (not .Values.auth.enabled) (values .Values.tls | compact)) -}}
{{- fail "with ringSecret, the ring file has the users and TLS; remove the values auth and tls" -}}
{{- end -}}
{{- end }}

{{/* The ring file has the settings. Only the ports, and values that were set, override it. */}}
{{- define "kula.ringFileConf" -}}
ring-file /run/kula/secret/ring
ring-file-auto-reload yes
{{ include "kula.listeners" . }}
tls-port 6379
sentinel-port {{ .Values.sentinel.enabled | ternary 26379 0 }}
{{- $names := join " " .Values.sentinel.masterNames }}
{{- if ne $names "mymaster" }}
sentinel-master-names {{ $names }}
{{- end }}
{{- if .Values.cluster.enabled }}
cluster-client-port 7379
{{- end }}
{{- with .Values.maxmemoryPolicy }}
maxmemory-policy {{ . }}
{{- end }}
{{- if .Values.plannedMoves }}
planned-moves yes
{{- end }}
{{- if int .Values.copies }}
replicas {{ .Values.copies }}
{{- end }}
{{- /* pod.conf's seeds would be added to the ring file's. */}}
ring-seeds ""
include /run/kula/private/pod.conf
{{- if not .Values.persistence.enabled }}
appendonly no
save ""
{{- end }}
{{- end }}

{{- define "kula.plainConf" -}}
{{ include "kula.listeners" . }}
{{- if .Values.tls.enabled }}
port 0
tls-port 6379
tls-cluster yes
tls-cert-file /run/kula/tls/tls.crt
tls-key-file /run/kula/tls/tls.key
tls-ca-cert-file /run/kula/tls/ca.crt
tls-auth-clients {{ .Values.tls.authClients | ternary "yes" "no" }}
tls-auto-reload-interval 60
{{- else }}
port 6379
{{- end }}
{{- if not .Values.auth.enabled }}
protected-mode no
{{- end }}
{{- if .Values.sentinel.enabled }}
sentinel-port 26379
sentinel-master-names {{ join " " .Values.sentinel.masterNames }}
{{- end }}
{{- if .Values.cluster.enabled }}
cluster-client-port 7379
{{- end }}
{{- if .Values.auth.usersSecret }}
aclfile /run/kula/users/users.acl
{{- end }}
{{ include "kula.policy" . }}
planned-moves {{ .Values.plannedMoves | ternary "yes" "no" }}
ring-name {{ include "kula.name" . }}
ring-secret-file /run/kula/secret/ring-secret
replicas {{ include "kula.copies" . }}
include /run/kula/private/pod.conf
{{- /* Without appendonly, a lone pod would take only snapshots, and an image of 1.0 would keep nothing. */}}
{{ .Values.persistence.enabled | ternary "appendonly yes" `save ""` }}
{{- end }}

{{- define "kula.listeners" -}}
bind * -::*
bus-bind * -::*
bus-port 16379
admin-bind * -::*
admin-port 8379
{{- end }}

{{/*
An upgrade that forgets --reuse-values would send passwords in the clear, and delete
the CA. Without pods it is meant: nodes with and without TLS cannot connect anyway.
*/}}
{{- define "kula.checkTls" -}}
{{- $line := `(?im)^[ \t]*tls-port[ \t]+` -}}
{{- $hadTls := regexMatch (print $line "[1-9]") (include "kula.installed" (list . "kula.conf")) -}}
{{- if and $hadTls (not (regexMatch $line (include "kula.conf" .))) (ne (include "kula.size" .) "0") -}}
{{- fail "this upgrade would turn TLS off; set tls.enabled again, or use --reuse-values. To turn it off, also set replicaCount=0, and then raise the count again" -}}
{{- end -}}
{{- end }}

{{/*
`config` goes into a ConfigMap and the pods' environment, which many can read. The
scaling commands count as secrets, because they usually carry a token.
*/}}
{{- define "kula.checkConfig" -}}
{{- $secret := `(\S*pass|masterauth|ring-secret|scale-(in|out)-command)["']?[ \t]+([^"'\s]|"[^"]|'[^'])` -}}
{{- $user := `user["']?[ \t].*[ \t]["']?([<>]|[#!][0-9a-f]{64})` -}}
{{- with regexFind (printf `(?im)^[ \t]*["']?(%s|%s)` $secret $user) .Values.config -}}
{{- fail (printf "config has a password or another secret in its line '%s', which the ConfigMap would show. Put it in a Secret: auth.password, auth.usersSecret, the ring file, or a file from extraVolumes that config includes" (regexFind `[\w-]+` .)) -}}
{{- end -}}
{{- end }}

{{/* The schema admits two values of 1.0's chart, because --reuse-values brings them. */}}
{{- define "kula.checkOldValues" -}}
{{- if eq (toString .Values.serverView) "node" -}}
{{- fail "the value serverView is gone; add the line 'server-view node' to config, and set serverView=null" -}}
{{- end -}}
{{- end }}

{{/* Nothing here may depend on the replica count: a change restarts the pods. */}}
{{- define "kula.conf" -}}
{{ include (empty .Values.ringSecret | ternary "kula.plainConf" "kula.ringFileConf") . }}
{{- range $prefix, $policy := .Values.eviction.prefixes }}
eviction-policy-prefix {{ quote $prefix }} {{ $policy }}
{{- end }}
{{- range $db, $policy := .Values.eviction.databases }}
eviction-policy-database {{ $db }} {{ $policy }}
{{- end }}
include /etc/kula/bootstrap.conf
include /run/kula/private/password.conf
{{ .Values.config }}
{{- end }}
