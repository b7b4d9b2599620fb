apiVersion: v1
kind: ConfigMap
{{ include "kula.metadata" (list . "") }}
data:
  kula.conf: |
    {{- include "kula.conf" . | nindent 4 }}
  {{- /* More than half of the pods, so that only one ring forms. */}}
  bootstrap.conf: |
    bootstrap-expect {{ max .Values.copies (add1 (div (include "kula.size" .) 2)) }}
  values.sh: |
    NODES_HOST={{ include "kula.nodesHost" . }}
    FOUNDERS={{ min .Values.copies 3 }}
    ROLE_PORT={{ .Values.sentinel.enabled | ternary 9379 0 }}
  {{- if .Values.autoscaling.enabled }}
  autoscaled: "pre-stop.sh may undo a scale-down"
  {{- end }}
  {{- (.Files.Glob "files/*.sh").AsConfig | nindent 2 }}
