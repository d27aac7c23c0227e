{{- include "quorate.prepare" . }}
{{- if not .Values.clusterSecret }}
# The cluster secret, with which the nodes authenticate each other. An upgrade keeps the existing value.
{{- $name := printf "%s-nodes" .Release.Name }}
{{- $old := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ include "quorate.labels" . }}
data:
  secret: {{ if $old }}{{ $old.data.secret }}{{ else }}{{ randAlphaNum 48 | b64enc }}{{ end }}
{{- end }}
{{- if and (not .Values.usersSecret) (or .Values.backup.enabled .Values.monitoring.podMonitor) }}
---
# The passwords of the users that scripts/setup.sh creates. An upgrade keeps these too.
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "quorate.usersSecret" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "quorate.usersSecret" . }}
  labels: {{ include "quorate.labels" . }}
data:
  metrics-user: {{ printf "%s-metrics" .Release.Name | b64enc }}
  metrics: {{ $old.metrics | default (randAlphaNum 32 | b64enc) }}
  backup: {{ $old.backup | default (randAlphaNum 32 | b64enc) }}
{{- end }}
