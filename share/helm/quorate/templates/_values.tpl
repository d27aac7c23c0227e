{{/*
Every template begins with this. It completes .Values, because `helm upgrade --reuse-values` leaves out the
defaults that an earlier chart lacked. It sets .podsBefore and .founders, and refuses what cannot work.
*/}}
{{- define "quorate.prepare" }}
{{- $v := mergeOverwrite (.Files.Get "files/defaults.yaml" | fromYaml) (toYaml .Values | fromYaml) }}
{{- $nodes := int $v.nodes }}
{{- $before := 0 }}
{{- $founders := $nodes }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
  {{- $before = int .spec.replicas }}
  {{- /* A chart without the annotation had only founders, and --peers has their number. */}}
  {{- $founders = get (.metadata.annotations | default dict) "quorate/founders" | int }}
  {{- range (first .spec.template.spec.containers).args }}
    {{- if and (not $founders) (hasPrefix "--peers=" .) }}{{ $founders = len (splitList "," .) }}{{ end }}
  {{- end }}
  {{- if gt (min (int $v.founders) $nodes) $founders }}
    {{- fail (printf "founders cannot rise above %d: raise only nodes" $founders) }}
  {{- end }}
{{- end }}
{{- $_ := set . "Values" $v }}
{{- $_ := set . "podsBefore" $before }}
{{- $_ := set . "founders" (min ($v.founders | default $founders) $nodes) }}

{{- if or (lt $nodes 1) (gt $nodes 64) }}{{ fail "nodes must be from 1 to 64" }}{{ end }}
{{- if and (eq .founders 1) (gt $nodes 1) }}
  {{- fail "a release with one founder cannot grow: after the loss of its volume, pod 0 would found a second cluster" }}
{{- end }}
{{- if not $v.admin.secret }}
  {{- if lt $nodes $before }}
    {{- fail "fewer nodes need admin.secret, so that the chart can drain and remove the others; set it in an upgrade of its own" }}
  {{- end }}
  {{- if $v.backup.enabled }}{{ fail "backup.enabled needs admin.secret" }}{{ end }}
  {{- if $v.monitoring.podMonitor }}{{ fail "monitoring.podMonitor needs admin.secret" }}{{ end }}
{{- end }}
{{- if and $v.backup.enabled (not (hasPrefix "s3://" $v.backup.to)) }}
  {{- $mounted := false }}
  {{- range $v.backup.volumeMounts }}
    {{- if hasPrefix (printf "%s/" (clean .mountPath)) (printf "%s/" $v.backup.to) }}{{ $mounted = true }}{{ end }}
  {{- end }}
  {{- if not $mounted }}{{ fail "backup.to must be s3://BUCKET/PREFIX, or a directory in one of backup.volumeMounts" }}{{ end }}
{{- end }}
{{- if $v.external.enabled }}
  {{- if $v.insecure }}{{ fail "external.enabled with insecure would give everyone full access" }}{{ end }}
  {{- if not (has $v.external.type (list "LoadBalancer" "NodePort")) }}
    {{- fail "external.type must be LoadBalancer or NodePort" }}
  {{- end }}
  {{- if and $v.kafka.enabled (eq $v.external.type "LoadBalancer") (not $v.external.domain) }}
    {{- fail "Kafka clients behind load balancers need external.domain, for the names that the brokers advertise" }}
  {{- end }}
{{- end }}
{{- end }}
