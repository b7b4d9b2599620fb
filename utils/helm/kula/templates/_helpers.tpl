{{/*
Values that earlier charts lack may be nil, as after `helm upgrade --reuse-values`.
*/}}

{{/*
Takes a list of a release and an application name. The result is short enough for
the suffixes of pods and controller revisions.
*/}}
{{- define "kula.join" -}}
{{- $isImplied := or (eq (first .) (last .)) (and (eq (last .) "kula") (contains "kula" (first .))) -}}
{{- $isImplied | ternary (first .) (join "-" .) | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/*
The chart's name or alias. Earlier charts ignored the alias. A ring that one of them
installed keeps its name, and so its volumes. The answer is cached in nameOverride.
*/}}
{{- define "kula.app" -}}
{{- if not .Values.nameOverride -}}
{{- $old := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kula.join" (list .Release.Name "kula")) -}}
{{- $isOurs := regexMatch (printf "^%s-[0-9]+[.]" .Chart.Name) (dig "metadata" "labels" "helm.sh/chart" "" $old) -}}
{{- $_ := set .Values "nameOverride" ($isOurs | ternary (dig "metadata" "labels" "app.kubernetes.io/name" "" $old) .Chart.Name) -}}
{{- end -}}
{{ .Values.nameOverride | lower | replace "_" "-" }}
{{- end }}

{{- define "kula.name" -}}
{{ .Values.fullnameOverride | default (include "kula.join" (list .Release.Name (include "kula.app" .))) }}
{{- end }}

{{- define "kula.host" -}}
{{ include "kula.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kula.nodesHost" -}}
{{ include "kula.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kula.selector" -}}
app.kubernetes.io/name: {{ include "kula.app" . }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/*
The user's affinity, plus a preference for hosts with fewer of the ring's pods.
The soft spread constraints are not enough: the scheduler applies none of them to
a host without a zone label.
*/}}
{{- define "kula.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $field := "preferredDuringSchedulingIgnoredDuringExecution" }}
{{- $pods := dict "matchLabels" (include "kula.selector" . | fromYaml) }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $pods }}
{{- $terms := append (get $anti $field | default list) (dict "weight" 100 "podAffinityTerm" $term) }}
{{- set $affinity "podAntiAffinity" (set $anti $field $terms) | toJson }}
{{- end }}

{{- define "kula.labels" -}}
{{- $chart := printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" -}}
{{- $own := dict "app.kubernetes.io/managed-by" .Release.Service "helm.sh/chart" $chart -}}
{{ merge $own (include "kula.selector" . | fromYaml) (.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{/* Of the test and backup pods, which the Services must not select. */}}
{{- define "kula.toolSelector" -}}
app.kubernetes.io/name: {{ include "kula.app" . }}-tool
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kula.toolLabels" -}}
{{ merge (include "kula.toolSelector" . | fromYaml) (.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{/* The ports for clients, by name. */}}
{{- define "kula.clientPorts" -}}
client: 6379
{{- if (.Values.cluster).enabled }}
cluster: 7379
{{- if .Values.cluster.replicaReads }}
cluster-replica: 7479
{{- end }}
{{- end }}
{{- if .Values.sentinel.enabled }}
sentinel: 26379
role: 9379
{{- end }}
{{- end }}

{{/* Takes a list of a path, the user's fields and the default fields. */}}
{{- define "kula.probe" -}}
{{- $probe := mergeOverwrite (last .) (index . 1 | default dict) -}}
{{- if not (pick $probe "exec" "grpc" "tcpSocket") -}}
{{- $probe = merge $probe (dict "httpGet" (dict "path" (first .) "port" "admin")) -}}
{{- end -}}
{{ toJson $probe }}
{{- end }}

{{/* Takes a list of the root context and a suffix for the name. */}}
{{- define "kula.metadata" -}}
{{- $root := first . -}}
metadata:
  name: {{ include "kula.name" $root }}{{ last . }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels:
    {{- include "kula.labels" $root | nindent 4 }}
{{- end }}

{{- define "kula.secret" -}}
{{ .Values.auth.existingSecret | default (include "kula.name" .) }}
{{- end }}

{{- define "kula.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "kula.name" .)) }}
{{- end }}

{{/* The least number of copies. */}}
{{- define "kula.copies" -}}
{{ int .Values.copies | default 3 }}
{{- end }}

{{/* Whether to use `replicas auto`. An installed ring keeps its choice. */}}
{{- define "kula.isAuto" -}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "kula.name" .) -}}
{{- if .Values.copies -}}
{{ eq (toString .Values.copies) "auto" }}
{{- else -}}
{{ or (not $live) (dig "data" "values.sh" "" $live | contains "AUTO_COPIES=true") }}
{{- end -}}
{{- end }}

{{/* The size of a new ring. */}}
{{- define "kula.size" -}}
{{- $size := .Values.autoscaling.enabled | ternary .Values.autoscaling.minReplicas .Values.replicaCount | int -}}
{{- $copies := include "kula.copies" . | int -}}
{{- if and (gt $size 0) (lt $size $copies) -}}
{{- fail (printf "%d pods cannot hold %d copies of each key; add pods or lower `copies`" $size $copies) -}}
{{- end -}}
{{ $size }}
{{- end }}

{{- define "kula.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "kula.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* What kula-ctl needs. Takes a list of the root context and a host. */}}
{{- define "kula.clientEnv" -}}
{{- $root := first . -}}
- name: KULA_URL
  value: {{ $root.Values.tls.enabled | ternary "rediss" "redis" }}://{{ last . }}:6379
{{- if $root.Values.auth.enabled }}
- name: REDISCLI_AUTH
  valueFrom:
    secretKeyRef: {name: {{ include "kula.secret" $root }}, key: password}
{{- end }}
{{- if $root.Values.tls.enabled }}
- {name: KULA_CACERT, value: /run/kula/tls/ca.crt}
- {name: KULA_CERT, value: /run/kula/tls/tls.crt}
- {name: KULA_KEY, value: /run/kula/tls/tls.key}
- {name: KULA_SNI, value: {{ include "kula.host" $root }}}
{{- end }}
{{- end }}

{{/*
An installed ring keeps its line, or its lack of one. Otherwise an upgrade could
start to evict its queues.
*/}}
{{- define "kula.policy" -}}
{{- $live := lookup "v1" "ConfigMap" .Release.Namespace (include "kula.name" .) -}}
{{- if and $live (not .Values.maxmemoryPolicy) -}}
{{ dig "data" "kula.conf" "" $live | regexFind `(?im)^[ \t]*maxmemory-policy[ \t].*` | trim }}
{{- else -}}
maxmemory-policy {{ .Values.maxmemoryPolicy | default "allkeys-lru" }}
{{- end -}}
{{- end }}

{{/* Nothing here may depend on the replica count: a change restarts the pods. */}}
{{- define "kula.conf" -}}
bind * -::*
bus-bind * -::*
bus-port 16379
admin-bind * -::*
admin-port 8379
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
{{- if (.Values.cluster).enabled }}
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
appendonly {{ .Values.persistence.enabled | ternary "yes" "no" }}
{{- range $prefix, $policy := (.Values.eviction).prefixes }}
eviction-policy-prefix {{ quote $prefix }} {{ $policy }}
{{- end }}
{{- range $db, $policy := (.Values.eviction).databases }}
eviction-policy-database {{ $db }} {{ $policy }}
{{- end }}
include /etc/kula/bootstrap.conf
include /run/kula/private/password.conf
{{ .Values.config }}
{{- end }}
