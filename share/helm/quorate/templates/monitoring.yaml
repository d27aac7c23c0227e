{{- include "quorate.prepare" . }}
{{- $labels := merge (include "quorate.labels" . | fromYaml) .Values.monitoring.labels }}
{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{ include "quorate.labels" . }}
  jobLabel: app.kubernetes.io/name # the alert rules expect the job `quorate`
  podTargetLabels: [app.kubernetes.io/instance] # keeps two releases apart in the rules
  podMetricsEndpoints:
    - port: admin
      path: /metrics
      interval: {{ .Values.monitoring.interval }}
      basicAuth:
        username: {name: {{ include "quorate.usersSecret" . }}, key: metrics-user}
        password: {name: {{ include "quorate.usersSecret" . }}, key: metrics}
      {{- with .Values.tls.secret }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        serverName: {{ $.Release.Name }}.{{ $.Release.Namespace }}.svc
      {{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $labels }}
spec: {{- .Files.Get "files/quorate.rules.yml" | nindent 2 }}
{{- end }}
