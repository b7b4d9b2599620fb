{{/* Short enough for the suffixes of pods and controller revisions. */}}
{{- define "kula.name" -}}
{{- $name := contains "kula" .Release.Name | ternary .Release.Name (printf "%s-kula" .Release.Name) -}}
{{- $name | replace "." "-" | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "kula.host" -}}
{{ include "kula.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kula.nodesHost" -}}
{{ include "kula.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "kula.selector" -}}
app.kubernetes.io/name: kula
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kula.labels" -}}
{{ include "kula.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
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

{{/* The size of a new ring. */}}
{{- define "kula.size" -}}
{{- $size := .Values.autoscaling.enabled | ternary .Values.autoscaling.minReplicas .Values.replicaCount | int -}}
{{- if and (gt $size 0) (lt $size (int .Values.copies)) -}}
{{- fail (printf "%d pods cannot hold %d copies of each key; add pods or lower `copies`" $size (int .Values.copies)) -}}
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
role-port 9379
sentinel-master-names {{ join " " .Values.sentinel.masterNames }}
{{- end }}
planned-moves {{ .Values.plannedMoves | ternary "yes" "no" }}
ring-name {{ include "kula.name" . }}
ring-secret-file /run/kula/secret/ring-secret
ring-seeds {{ include "kula.nodesHost" . }}:16379
replicas {{ .Values.copies }}
appendonly {{ .Values.persistence.enabled | ternary "yes" "no" }}
{{- range $prefix, $policy := (.Values.eviction).prefixes }}
maxmemory-policy-prefix {{ quote $prefix }} {{ $policy }}
{{- end }}
{{- range $db, $policy := (.Values.eviction).databases }}
maxmemory-policy-database {{ $db }} {{ $policy }}
{{- end }}
include /etc/kula/bootstrap.conf
include /run/kula/private/password.conf
{{ .Values.config }}
{{- end }}
