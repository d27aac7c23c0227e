{{- include "quorate.prepare" . }}
# For clients: any ready node serves any key.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "quorate.labels" . }}
spec:
  selector: {{ include "quorate.labels" . }}
  ports:
    - {name: admin, port: 8379}
    {{- range $name, $port := include "quorate.clientPorts" . | fromYaml }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
    {{- if .Values.kafka.enabled }}
    - {name: kafka, port: 9092}
    {{- end }}
---
# Stable DNS names for the nodes, which must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{ include "quorate.labels" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "quorate.labels" . }}
  ports:
    - {name: peers, port: 7379}
    - {name: admin, port: 8379}
    {{- range $name, $port := include "quorate.clientPorts" . | fromYaml }}
    - {name: {{ $name }}, port: {{ $port }}}
    {{- end }}
    {{- if .Values.kafka.enabled }}
    - {name: kafka, port: 9092}
    {{- end }}
---
# Evict one node at a time, so that the other nodes keep a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "quorate.labels" . }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "quorate.labels" . }}
