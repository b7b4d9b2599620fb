{{- if .Values.networkPolicy.enabled -}}
{{- $nodes := dict "podSelector" (dict "matchLabels" (include "kula.selector" . | fromYaml)) }}
{{- $test := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "kula-test" "app.kubernetes.io/instance" .Release.Name)) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "kula.metadata" (list . "") }}
spec:
  podSelector: {{ toJson $nodes.podSelector }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 16379}]
      from: [{{ toJson $nodes }}]
    - ports: [{port: 6379}{{ if .Values.sentinel.enabled }}, {port: 9379}, {port: 26379}{{ end }}]
      {{- with .Values.networkPolicy.clients }}
      from: {{ concat (list $nodes $test) . | toJson }}
      {{- end }}
    - ports: [{port: 8379}]
      {{- with .Values.networkPolicy.monitors }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
