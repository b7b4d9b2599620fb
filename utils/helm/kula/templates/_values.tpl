{{/*
Put the values into the form that the other templates expect. Each of them includes
kula.readValues first.

Helm deletes the default of a key that a values file leaves empty, and --reuse-values
omits the defaults of a newer chart. YAML also turns text such as 20270105 into a number.
*/}}

{{/*
The defaults of values.yaml, which a template cannot read. A test compares the two.
{} marks a map of strings. Kubernetes' own structures, such as `resources`, are not
here: an empty key removes them, as in other charts.
*/}}
{{- define "kula.defaults" -}}
nameOverride: ""
fullnameOverride: ""
commonLabels: {}
image: {repository: kula, tag: latest, pullPolicy: IfNotPresent, pullSecrets: []}
ringSecret: ""
replicaCount: 3
config: ""
eviction: {prefixes: {}, databases: {}}
persistence: {enabled: true, size: 10Gi, storageClass: "", annotations: {}, replaceLostMajority: true}
auth: {enabled: true, password: "", existingSecret: "", usersSecret: ""}
tls: {enabled: false, existingSecret: "", authClients: false}
cluster: {enabled: false, replicaReads: false}
sentinel: {enabled: true, masterNames: [mymaster]}
plannedMoves: false
rack: host
spread: {hosts: ScheduleAnyway, zones: ScheduleAnyway}
service: {type: ClusterIP, preferSameZone: true, nodePort: 0, annotations: {}}
clusterDomain: cluster.local
terminationGracePeriodSeconds: 600
preStopDelaySeconds: 3
podDisruptionBudget: {enabled: true}
autoscaling: {enabled: false, minReplicas: 3, maxReplicas: 9, targetCPUUtilization: 70, omitReplicas: false}
networkPolicy: {enabled: true}
monitoring: {serviceMonitor: false, labels: {}}
backup: {enabled: false, schedule: "0 3 * * *", existingClaim: "", keep: 7}
extraEnv: []
sidecars: []
initContainers: []
serviceAccount: {annotations: {}}
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
{{- end }}

{{- define "kula.askForQuotes" -}}
{{ fail (printf "%s is text, but YAML read it as a number and may have changed it; put it in quotes, or use --set-string" .) }}
{{- end }}

{{/* Not empty for a number that may have been typed as a version, such as 2.0. */}}
{{- define "kula.mayBeVersion" -}}
{{ if and (kindIs "float64" .) (lt (float64 .) 100.0) }}true{{ end }}
{{- end }}

{{/*
A scalar as it was typed. Takes a list of the root context, the value and its name.
Numbers are floats, except from --set. So 1.10 and very long numbers have lost digits.
In an upgrade, a small float can also be a --set that --reuse-values has reloaded.
*/}}
{{- define "kula.text" -}}
{{- $value := index . 1 -}}
{{- if kindIs "float64" $value -}}
{{- $isExact := and (eq (floor $value) $value) (lt $value 1e15) -}}
{{- if or (not $isExact) (and (first .).Release.IsInstall (include "kula.mayBeVersion" $value)) -}}
{{- include "kula.askForQuotes" (last .) -}}
{{- end -}}
{{ int64 $value }}
{{- else if or (kindIs "map" $value) (kindIs "slice" $value) -}}
{{ fail (printf "%s must be text; with --set, write a dot in a key as \\." (last .)) }}
{{- else -}}
{{ $value }}
{{- end -}}
{{- end }}

{{/* Takes a list of the root context, a map of values, its defaults and its name's prefix. */}}
{{- define "kula.readSection" -}}
{{- $root := first . -}}
{{- $values := index . 1 -}}
{{- range $key, $default := index . 2 -}}
  {{- $name := print (last $) $key -}}
  {{- $value := index $values $key -}}
  {{- if kindIs "invalid" $value -}}
    {{- $value = $default -}}
  {{- else if kindIs "string" $default -}}
    {{- $value = include "kula.text" (list $root $value $name) -}}
  {{- else if kindIs "float64" $default -}}
    {{- $value = int64 $value -}}
  {{- else if kindIs "slice" $default -}}
    {{- $value = compact $value | default $default -}}
  {{- else if and (kindIs "map" $default) $default -}}
    {{- include "kula.readSection" (list $root $value $default (print $name ".")) -}}
  {{- else if kindIs "map" $default -}}
    {{- $texts := dict -}}
    {{- range $label, $text := $value -}}
      {{- if not (kindIs "invalid" $text) -}}
        {{- $_ := set $texts $label (include "kula.text" (list $root $text (print $name "." $label))) -}}
      {{- end -}}
    {{- end -}}
    {{- $value = $texts -}}
  {{- end -}}
  {{- $_ := set $values $key $value -}}
{{- end -}}
{{- end }}

{{- define "kula.readValues" -}}
{{- /* Even a whole number can differ from what was typed: 0123 is octal. */ -}}
{{- if not (has (kindOf (.Values.auth).password) (list "string" "invalid")) -}}
  {{- include "kula.askForQuotes" "auth.password" -}}
{{- end -}}
{{- $isTagInDoubt := include "kula.mayBeVersion" (.Values.image).tag -}}
{{- include "kula.readSection" (list . .Values (include "kula.defaults" . | fromYaml) "") -}}

{{- /* A wrong tag takes a pod down, so a doubtful one must be the installed one. */ -}}
{{- if $isTagInDoubt -}}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kula.name" .) -}}
  {{- if and $live (not (hasSuffix (print ":" .Values.image.tag) (first $live.spec.template.spec.containers).image)) -}}
    {{- include "kula.askForQuotes" "image.tag" -}}
  {{- end -}}
{{- end -}}

{{- $secrets := list -}}
{{- range .Values.image.pullSecrets -}}
  {{- $name := . -}}
  {{- if kindIs "map" . -}}{{- $name = .name | default "" -}}{{- end -}}
  {{- $secrets = append $secrets (dict "name" (include "kula.text" (list $ $name "image.pullSecrets"))) -}}
{{- end -}}
{{- $_ := set .Values.image "pullSecrets" $secrets -}}

{{- range $list := list "extraEnv" "tolerations" -}}
  {{- range get $.Values $list -}}
    {{- if not (kindIs "invalid" .value) -}}
      {{- $_ := set . "value" (include "kula.text" (list $ .value (print "a value in " $list))) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}
