{{- include "quorate.prepare" . }}
{{- $backup := .Values.backup }}
{{- if $backup.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{ include "quorate.labels" . }}
spec:
  replicas: 1
  strategy: {type: Recreate} # the volumes attach to one machine
  selector:
    matchLabels: {{ include "quorate.labelsOf" (list . "backup") }}
  template:
    metadata:
      labels: {{ include "quorate.labelsOf" (list . "backup") }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: agent
          {{- include "quorate.container" . | nindent 10 }}
          command: {{- include "quorate.script" (list . "backup") | nindent 12 }}
          args:
            {{- if .Values.masterKey.secret }}
            - --master-key-file=/etc/quorate/master/key
            - --keys=/var/lib/quorate-backup/backup.keys
            {{- end }}
            {{- range $backup.flags }}
            - {{ quote . }}
            {{- end }}
          env:
            {{- include "quorate.env" . | nindent 12 }}
            - {name: TMPDIR, value: /tmp}
          {{- with $backup.envSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          resources: {{ toJson $backup.resources }}
          volumeMounts:
            - {name: secrets, mountPath: /etc/quorate, readOnly: true}
            - {name: rehearsals, mountPath: /tmp}
            {{- if .Values.masterKey.secret }}
            - {name: keys, mountPath: /var/lib/quorate-backup}
            {{- end }}
            {{- range $backup.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "quorate.secrets" (list . "users/backup" "tls/ca.crt" "master/key") | nindent 8 }}
        - {name: rehearsals, emptyDir: {}}
        {{- if .Values.masterKey.secret }}
        - {name: keys, persistentVolumeClaim: {claimName: {{ .Release.Name }}-backup-keys}}
        {{- end }}
        {{- range $backup.volumes }}
        - {{ toJson . }}
        {{- end }}
{{- if .Values.masterKey.secret }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backup-keys
  labels: {{ include "quorate.labels" . }}
  annotations: {helm.sh/resource-policy: keep} # the backups cannot be read without it
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storage.class }}
  storageClassName: {{ . }}
  {{- end }}
  resources: {requests: {storage: {{ $backup.keysSize }}}}
{{- end }}
{{- end }}
