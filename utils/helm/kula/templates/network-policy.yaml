{{- include "kula.readValues" . -}}
{{- if .Values.networkPolicy.enabled -}}
{{- $nodes := dict "podSelector" (dict "matchLabels" (include "kula.selector" . | fromYaml)) }}
{{- $tools := dict "podSelector" (dict "matchLabels" (include "kula.toolSelector" . | fromYaml)) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "kula.metadata" (list . "") }}
spec:
  podSelector: {{ toJson $nodes.podSelector }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 16379}]
      from: [{{ toJson $nodes }}]
    - ports:
        {{- range include "kula.clientPorts" . | fromYaml }}
        - port: {{ . }}
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from: {{ concat (list $nodes $tools) . | toJson }}
      {{- end }}
    - ports:
        - port: 8379
        {{- range concat .Values.sidecars .Values.initContainers }}
        {{- range .ports }}
        - {port: {{ .containerPort }}, protocol: {{ .protocol | default "TCP" }}}
        {{- end }}
        {{- end }}
      {{- with .Values.networkPolicy.monitors }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
