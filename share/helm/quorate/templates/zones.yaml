{{- include "quorate.prepare" . }}
{{- if .Values.zones.enabled }}
{{- $name := printf "quorate:%s:%s" .Release.Namespace .Release.Name }}
# scripts/rack.sh reads the labels of the pod's Kubernetes node.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{ include "quorate.labels" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{ include "quorate.labels" . }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{ include "quorate.labels" . }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-nodes, namespace: {{ quote .Release.Namespace }}}
{{- end }}
