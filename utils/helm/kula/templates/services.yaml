apiVersion: v1
kind: Service
{{ include "kula.metadata" (list . "") }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "kula.selector" . | nindent 4 }}
  ports:
    {{- range $name, $port := include "kula.clientPorts" . | fromYaml }}
    - {name: {{ $name }}, port: {{ $port }}}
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
