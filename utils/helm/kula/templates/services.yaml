{{- include "kula.readValues" . -}}
apiVersion: v1
kind: Service
{{ include "kula.metadata" (list . "") }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- if .Values.service.preferSameZone }}
  {{- /* Only a real cluster lists kinds. Without one, the version is Helm's guess, and the older name is safe. */}}
  {{- if and (.Capabilities.APIVersions.Has "v1/Service") (semverCompare ">=1.34.0-0" .Capabilities.KubeVersion.Version) }}
  trafficDistribution: PreferSameZone
  {{- else if semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version }}
  trafficDistribution: PreferClose
  {{- end }}
  {{- end }}
  selector:
    {{- include "kula.selector" . | nindent 4 }}
  ports:
    {{- range $name, $port := include "kula.clientPorts" . | fromYaml }}
    - name: {{ quote $name }}
      port: {{ $port }}
      {{- if and (eq $name "client") $.Values.service.nodePort }}
      nodePort: {{ $.Values.service.nodePort }}
      {{- end }}
    {{- end }}
---
# Nodes find each other through this name, also while they start or leave.
apiVersion: v1
kind: Service
{{ include "kula.metadata" (list . "-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "kula.selector" . | nindent 4 }}
  ports:
    - {name: bus, port: 16379}
    - {name: admin, port: 8379}
