{{- include "quorate.prepare" . }}

{{- /* A hook that runs scripts/NAME.sh. A failed job stays, with its log, until the next one. */}}
{{- define "quorate.job" }}
{{- $root := .root }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $root.Release.Name }}-{{ .name }}
  labels: {{ include "quorate.labels" $root }}
  annotations:
    helm.sh/hook: {{ .when }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ include "quorate.labelsOf" (list $root .name) }}
    spec:
      {{- include "quorate.pod" $root | nindent 6 }}
      restartPolicy: Never
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: {{ .name }}
          {{- include "quorate.container" $root | nindent 10 }}
          command: {{- include "quorate.script" (list $root .name) | nindent 12 }}
          args: {{ .args | default list | toJson }}
          env:
            {{- include "quorate.env" $root | nindent 12 }}
            {{- range $name, $value := .env }}
            - {name: {{ $name }}, value: {{ quote $value }}}
            {{- end }}
          resources: {requests: {cpu: 50m, memory: 128Mi}, limits: {memory: 128Mi}}
          volumeMounts:
            - {name: secrets, mountPath: /etc/quorate, readOnly: true}
      volumes:
        {{- include "quorate.secrets" (concat (list $root "tls/ca.crt" "admin/password") (.files | default list)) | nindent 8 }}
{{- end }}

{{- if .Values.admin.secret }}
{{- $claims := list }}
{{- range $i := untilStep (int .podsBefore) (int .Values.nodes) 1 }}
{{- if and $.podsBefore (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $.Release.Name $i)) }}
{{- $claims = append $claims $i }}
{{- end }}
{{- end }}
{{- $env := dict "NODES" (int .Values.nodes) "FOUNDERS" .founders "PODS_BEFORE" .podsBefore "UNUSED_CLAIMS" (join " " $claims) }}
{{- include "quorate.job" (dict "root" . "name" "resize" "when" "pre-upgrade,pre-rollback" "env" $env) }}
{{- end }}

{{- $files := list }}
{{- $schedule := list }}
{{- if .Values.monitoring.podMonitor }}{{ $files = append $files "users/metrics" }}{{ end }}
{{- if .Values.backup.enabled }}
{{- $files = append $files "users/backup" }}
{{- range $option, $value := pick .Values.backup "to" "every" "keep" "rehearse" }}
{{- with $value }}{{ $schedule = append $schedule (printf "%s=%v" $option .) }}{{ end }}
{{- end }}
{{- with .Values.backup.exclude }}{{ $schedule = append $schedule (print "exclude=" (join "," .)) }}{{ end }}
{{- end }}
{{- if $files }}
{{- $env := dict "METRICS" .Values.monitoring.podMonitor }}
{{- include "quorate.job" (dict "root" . "name" "setup" "when" "post-install,post-upgrade,post-rollback" "env" $env "args" $schedule "files" $files) }}
{{- end }}
