{{- $nodes := printf "%s-nodes.%s.svc" .Release.Name .Release.Namespace }}
{{- $peers := list }}
{{- range $i := until (int .Values.nodes) }}
{{- $peers = append $peers (printf "%d=%s-%d.%s:7379" (add1 $i) $.Release.Name $i $nodes) }}
{{- end }}
{{- $scheme := ternary ", scheme: HTTPS" "" (ne .Values.tls.secret "") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "quorate.labels" . }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ .Release.Name }}-nodes
  podManagementPolicy: Parallel # the first start needs all nodes
  selector:
    matchLabels: {{ include "quorate.labels" . }}
  template:
    metadata:
      labels: {{ include "quorate.labels" . }}
    spec:
      enableServiceLinks: false # a service named quorate-redis would set QUORATE_REDIS_PORT
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "quorate.labels" . }}
      containers:
        - name: quorate
          image: {{ .Values.image | quote }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
          # The node id is the pod's ordinal plus 1.
          command:
            - sh
            - -c
            - exec quorate start --node "$((${HOSTNAME##*-} + 1))" --announce "$HOSTNAME.{{ $nodes }}" "$@"
            - sh
          args:
            - --peers={{ join "," $peers }}
            - --dir=/var/lib/quorate/node
            - --host=0.0.0.0
            - --cluster-secret-file=/etc/quorate/secret
            {{- if .Values.kafka.enabled }}
            - --kafka=0.0.0.0:9092
            {{- end }}
            {{- if .Values.s3.enabled }}
            - --s3=0.0.0.0:9000
            {{- end }}
            {{- if .Values.insecure }}
            - --insecure
            {{- end }}
            {{- if .Values.tls.secret }}
            - --tls-cert=/etc/quorate/tls/tls.crt
            - --tls-key=/etc/quorate/tls/tls.key
            - --tls-ca=/etc/quorate/tls/ca.crt
            {{- end }}
            - --memory={{ int .Values.memoryMB }}MB
            {{- range .Values.flags }}
            - {{ . | quote }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: peers, containerPort: 7379}
            - {name: admin, containerPort: 8379}
            {{- if .Values.kafka.enabled }}
            - {name: kafka, containerPort: 9092}
            {{- end }}
            {{- if .Values.s3.enabled }}
            - {name: s3, containerPort: 9000}
            {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: admin{{ $scheme }}}
            periodSeconds: 5
          # Replaying a long write-ahead log can take minutes.
          startupProbe:
            httpGet: {path: /healthz, port: admin{{ $scheme }}}
            periodSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /healthz, port: admin{{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests:
              cpu: {{ .Values.cpu }}
              memory: {{ div (mul (int .Values.memoryMB) 3) 2 }}Mi
            limits:
              memory: {{ div (mul (int .Values.memoryMB) 3) 2 }}Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: secrets, mountPath: /etc/quorate, readOnly: true}
      volumes:
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ .Values.clusterSecret | default (printf "%s-nodes" .Release.Name) }}
                  items: [{key: secret, path: secret}]
              {{- with .Values.tls.secret }}
              - secret:
                  name: {{ . }}
                  items: [{key: tls.crt, path: tls/tls.crt}, {key: tls.key, path: tls/tls.key}, {key: ca.crt, path: tls/ca.crt}]
              {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
