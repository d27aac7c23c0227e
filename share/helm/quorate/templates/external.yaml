{{- include "quorate.prepare" . }}
{{- $external := .Values.external }}
{{- if $external.enabled }}
{{- /* Ordinal -1 is the Service for all nodes. */}}
{{- range $i := untilStep -1 (int .Values.nodes) 1 }}
{{- $isPod := ge $i 0 }}
{{- $name := ternary (printf "%s-%d" $.Release.Name $i) $.Release.Name $isPod }}
{{- $selector := include "quorate.labels" $ | fromYaml }}
{{- if $isPod }}{{ $_ := set $selector "statefulset.kubernetes.io/pod-name" $name }}{{ end }}
{{- $annotations := deepCopy $external.annotations }}
{{- with $external.domain }}
{{- $annotations = merge $annotations (dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $name .)) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external
  labels: {{ include "quorate.labels" $ }}
  annotations: {{ toJson $annotations }}
spec:
  type: {{ $external.type }}
  selector: {{ toJson $selector }}
  # A node leads partitions also while its pod waits to become ready or to stop.
  publishNotReadyAddresses: {{ $isPod }}
  {{- if and (eq $external.type "LoadBalancer") $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  {{- end }}
  ports:
    {{- range $protocol, $port := include "quorate.clientPorts" $ | fromYaml }}
    - {name: {{ $protocol }}, port: {{ $port }}}
    {{- end }}
    {{- if $.Values.kafka.enabled }}
    - name: kafka
      port: 9094
      {{- if and $isPod (eq $external.type "NodePort") }}
      nodePort: {{ add $external.kafkaNodePort $i }}
      {{- end }}
    {{- end }}
{{- end }}
{{- end }}
