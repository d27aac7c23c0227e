{{/* The labels of the release's objects, and the selector of the nodes' pods. */}}
{{- define "quorate.labels" -}}
{app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
{{- end }}

{{/* The labels of another pod, which that selector must not match. Takes (list $ ROLE). */}}
{{- define "quorate.labelsOf" -}}
{app.kubernetes.io/name: quorate-{{ last . }}, app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}}
{{- end }}

{{- define "quorate.podsDomain" }}{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc{{ end }}

{{- define "quorate.usersSecret" }}{{ .Values.usersSecret | default (printf "%s-users" .Release.Name) }}{{ end }}

{{/* The ports of the enabled protocols besides Kafka, by name. */}}
{{- define "quorate.clientPorts" -}}
redis: 6379
{{ if .Values.etcd.enabled }}etcd: 2379{{ end }}
{{ if .Values.s3.enabled }}s3: 9000{{ end }}
{{- end }}

{{/*
A command that runs scripts/NAME.sh. Takes (list $ NAME). Scripts are part of the command, because the job before an
upgrade would see the ConfigMap of the previous revision.
*/}}
{{- define "quorate.script" }}
{{- $files := (first .).Files }}
{{- $text := print ($files.Get "scripts/common.sh") ($files.Get (printf "scripts/%s.sh" (last .))) }}
{{- list "bash" "-c" (regexReplaceAll "(?m)^ *(#.*)?\n" $text "") (last .) | toYaml }}
{{- end }}

{{/* The variables of scripts/common.sh. */}}
{{- define "quorate.env" -}}
- {name: RELEASE, value: {{ .Release.Name | quote }}}
- {name: PODS_DOMAIN, value: {{ include "quorate.podsDomain" . }}}
- {name: SERVICE, value: {{ .Release.Name }}.{{ .Release.Namespace }}.svc}
- {name: TLS_CA, value: "{{ if .Values.tls.secret }}/etc/quorate/tls/ca.crt{{ end }}"}
- {name: ADMIN, value: {{ ternary "" .Values.admin.user (empty .Values.admin.secret) | quote }}}
{{- end }}

{{/* What the spec of every pod has. */}}
{{- define "quorate.pod" -}}
enableServiceLinks: false # a service named quorate-redis would set QUORATE_REDIS_PORT
securityContext:
  {{- range $name, $value := .Values.podSecurityContext }}
  {{- if ne (toString $value) "" }}
  {{ $name }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
{{- range $name, $value := pick .Values "imagePullSecrets" "tolerations" "nodeSelector" "priorityClassName" }}
{{- with $value }}
{{ $name }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* What every container has. */}}
{{- define "quorate.container" -}}
image: {{ .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The volume for /etc/quorate, with those of these files that the release has. Takes (list $ FILE...). */}}
{{- define "quorate.secrets" }}
{{- $root := first . }}
{{- $v := $root.Values }}
{{- $secrets := dict
    "secret" ($v.clusterSecret | default (printf "%s-nodes" $root.Release.Name))
    "tls" $v.tls.secret "admin" $v.admin.secret "master" $v.masterKey.secret "users" (include "quorate.usersSecret" $root) -}}
- name: secrets
  projected:
    defaultMode: 0440
    sources:
      {{- range $path := rest . }}
      {{- with get $secrets (first (splitList "/" $path)) }}
      - secret: {name: {{ quote . }}, items: [{key: {{ base $path }}, path: {{ $path }}}]}
      {{- end }}
      {{- end }}
{{- end }}
