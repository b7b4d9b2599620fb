{{- include "kula.readValues" . -}}
{{- $name := include "kula.name" . -}}
apiVersion: v1
kind: ServiceAccount
{{ include "kula.metadata" (list . "") }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
---
# The preStop hook reads the replica count to tell a scale-down from a restart.
# It undoes an autoscaler's scale-down that the ring refuses.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "kula.metadata" (list . "") }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ quote $name }}]
    verbs: [get{{ if .Values.autoscaling.enabled }}, patch{{ end }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "kula.metadata" (list . "") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- if eq .Values.rack "zone" }}
{{- $global := printf "%s:%s" .Release.Namespace $name | quote }}
---
# A starting pod reads the zone of its host.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $global }}
  labels:
    {{- include "kula.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $global }}
  labels:
    {{- include "kula.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $global }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
