{{- include "quorate.prepare" . }}
{{- $peers := list }}
{{- $seeds := list }}
{{- range $i := until (int .founders) }}
{{- $address := printf "%s-%d.%s:7379" $.Release.Name $i (include "quorate.podsDomain" $) }}
{{- $peers = append $peers (printf "%d=%s" (add1 $i) $address) }}
{{- if lt $i 3 }}{{ $seeds = append $seeds $address }}{{ end }}
{{- end }}
{{- $scheme := ternary ", scheme: HTTPS" "" (ne .Values.tls.secret "") }}
{{- $wait := ternary 0 (int .Values.safeRestart.timeoutSeconds) (empty .Values.admin.secret) }}
{{- $externalKafka := and .Values.kafka.enabled .Values.external.enabled }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{ include "quorate.labels" . }}
  annotations: {quorate/founders: {{ quote .founders }}}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ .Release.Name }}-nodes
  podManagementPolicy: Parallel # the first start needs all nodes
  selector:
    matchLabels: {{ include "quorate.labels" . }}
  # Nothing in the template depends on `nodes`, so that growth restarts no pod.
  template:
    metadata:
      labels: {{ include "quorate.labels" . }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "quorate.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add 60 $wait }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ include "quorate.labels" . }}
      {{- if .Values.zones.enabled }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ .Values.zones.topologyKey }}
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{ include "quorate.labels" . }}
      serviceAccountName: {{ .Release.Name }}-nodes
      automountServiceAccountToken: false # only the init container gets a token
      initContainers:
        - name: rack
          {{- include "quorate.container" . | nindent 10 }}
          command: {{- include "quorate.script" (list . "rack") | nindent 12 }}
          env:
            - {name: TOPOLOGY_KEY, value: {{ .Values.zones.topologyKey }}}
            - {name: KUBERNETES_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 64Mi}}
          volumeMounts:
            - {name: run, mountPath: /run/quorate}
            - {name: kubernetes, mountPath: /etc/quorate/kubernetes, readOnly: true}
      {{- end }}
      containers:
        - name: quorate
          {{- include "quorate.container" . | nindent 10 }}
          command: {{- include "quorate.script" (list . "start") | nindent 12 }}
          args:
            - --dir=/var/lib/quorate/node
            - --host=0.0.0.0
            - --cluster-secret-file=/etc/quorate/secret
            {{- if .Values.etcd.enabled }}
            - --etcd=0.0.0.0:2379
            {{- end }}
            {{- if .Values.kafka.enabled }}
            - --kafka=0.0.0.0:9092
            {{- end }}
            {{- if $externalKafka }}
            - --kafka-listener=external=0.0.0.0:9094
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
            {{- if .Values.masterKey.secret }}
            - --master-key-file=/etc/quorate/master/key
            {{- end }}
            - --memory={{ int .Values.memoryMB }}MB
            {{- range .Values.flags }}
            - {{ . | quote }}
            {{- end }}
          env:
            {{- include "quorate.env" . | nindent 12 }}
            - {name: FOUNDERS, value: {{ quote .founders }}}
            - {name: PEERS, value: {{ join "," $peers | quote }}}
            - {name: SEEDS, value: {{ join "," $seeds | quote }}}
            - {name: INSECURE, value: {{ quote .Values.insecure }}}
            - {name: TIMEOUT, value: {{ quote $wait }}}
            - {name: EXCEPT, value: {{ join "," .Values.safeRestart.except | quote }}}
            {{- if $externalKafka }}
            {{- with .Values.external.domain }}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: KAFKA_HOST, value: "$(POD).{{ . }}"}
            {{- else }}
            - {name: KAFKA_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            {{- end }}
            {{- if eq .Values.external.type "NodePort" }}
            - {name: KAFKA_NODE_PORT, value: {{ int .Values.external.kafkaNodePort | quote }}}
            {{- end }}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: peers, containerPort: 7379}
            - {name: admin, containerPort: 8379}
            {{- range $name, $port := include "quorate.clientPorts" . | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
            {{- if .Values.kafka.enabled }}
            - {name: kafka, containerPort: 9092}
            {{- end }}
            {{- if $externalKafka }}
            - {name: kafka-external, containerPort: 9094}
            {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: admin{{ $scheme }}}
            periodSeconds: 5
          # Replaying a long write-ahead log can take minutes.
          startupProbe:
            {{- if $wait }}
            exec:
              command: {{- include "quorate.script" (list . "started") | nindent 16 }}
            timeoutSeconds: 60
            {{- else }}
            httpGet: {path: /healthz, port: admin{{ $scheme }}}
            {{- end }}
            periodSeconds: 5
            failureThreshold: {{ add 720 (div $wait 5) }}
          livenessProbe:
            httpGet: {path: /healthz, port: admin{{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          {{- if $wait }}
          lifecycle:
            preStop:
              exec:
                command: {{- include "quorate.script" (list . "stop") | nindent 18 }}
          {{- end }}
          resources:
            requests:
              cpu: {{ .Values.cpu }}
              memory: {{ div (mul (int .Values.memoryMB) 3) 2 }}Mi
            limits:
              memory: {{ div (mul (int .Values.memoryMB) 3) 2 }}Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: secrets, mountPath: /etc/quorate, readOnly: true}
            - {name: run, mountPath: /run/quorate}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "quorate.secrets" (list . "secret" "tls/tls.crt" "tls/tls.key" "tls/ca.crt" "admin/password" "master/key") | nindent 8 }}
        - {name: run, emptyDir: {medium: Memory, sizeLimit: 1Mi}} # writable also when the disk is full
        {{- if .Values.zones.enabled }}
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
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
    {{- range .Values.extraVolumeClaimTemplates }}
    - {{ toJson . }}
    {{- end }}
