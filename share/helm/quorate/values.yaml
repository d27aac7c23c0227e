# docs/how-to/containers.md is the guide. NAME is the release's name, and N is a pod's ordinal.

# Build the image with share/container/Containerfile, and push it to a registry that Kubernetes can read.
image: quorate:0.1.0
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The number of nodes: start with 3, 5 or 7. Change it with `helm upgrade`, never with `kubectl scale`.
# A lower number needs admin.secret, because a job drains and removes the nodes first.
nodes: 3

# How many pods founded the cluster and are still members; later pods join. The chart remembers this number.
# If you render the chart without access to Kubernetes, as Argo CD does, or install it on existing volumes,
# set it to the first value of `nodes`. Lower it when `nodes` goes below it, and never raise it.
founders: null

# The node's memory budget. The container's memory limit is 1.5 times this value.
memoryMB: 1024
cpu: 500m

# Kubernetes does not let an upgrade change these, nor extraVolumeClaimTemplates.
storage:
  size: 20Gi
  class: "" # empty: the default storage class

# false: clients in other pods need a user with a password or a certificate. true: every pod has full access.
insecure: false

# Name a Secret with the key `password`. The pods then create this administrator, and turn the user `default` off.
# If `default` is off or has a password already, create the administrator yourself.
# To change the password, run `quorate user password`, and then update the Secret.
admin:
  secret: ""
  user: admin

# With admin.secret, a pod stops only when `quorate node ok-to-stop` agrees, and becomes ready only when
# another node may stop. Each of the two waits ends after timeoutSeconds; 0 turns both off.
safeRestart:
  timeoutSeconds: 600
  except: [] # what may be unavailable meanwhile, such as a keyspace with one replica: [scratch, "topic:logs"]

# Serve etcd clients on port 2379.
etcd:
  enabled: false

# Serve Kafka clients on port 9092, where the brokers advertise their pods' names.
kafka:
  enabled: false

# Serve S3 clients on port 9000. The fragments of objects share each node's volume.
s3:
  enabled: false

# Serve clients outside Kubernetes. The Service NAME-external leads to any ready node, and NAME-N-external to one pod.
# Both have the ports of the enabled protocols, with Kafka on 9094, but not the admin port.
external:
  enabled: false
  type: LoadBalancer # or NodePort
  # Brokers advertise NAME-N.DOMAIN to outside clients, and the Services ask ExternalDNS for these names and for NAME.DOMAIN.
  # With NodePort and no domain, a broker advertises the IP address of its Kubernetes node.
  domain: ""
  kafkaNodePort: 30094 # with NodePort, the Kafka port of pod 0; pod N has this port plus N
  sourceRanges: [] # with LoadBalancer, the networks that may connect
  annotations: {}

# To enable TLS on every port, name a Secret with tls.crt, tls.key and ca.crt, as cert-manager writes them.
# The certificate must be a node certificate of this cluster (docs/reference/security.md), for example from:
#   quorate cert create node any '*.NAME-nodes.NAMESPACE.svc' NAME.NAMESPACE.svc
# For outside clients, add '*.DOMAIN'. With admin.secret, the certificate also needs 127.0.0.1, which that command adds.
tls:
  secret: ""

# To encrypt the volumes and the backups, name a Secret whose key `key` holds the output of `openssl rand -hex 32`.
# Keep a copy outside Kubernetes: the data cannot be read without the key.
masterKey:
  secret: ""

# The nodes authenticate each other with a cluster secret, which the chart generates at the first install.
# If you render the chart without access to Kubernetes, as Argo CD does, name your own Secret here.
# Its key `secret` must hold the output of `quorate secret new`.
# After `quorate secret renew`, copy a pod's /var/lib/quorate/node/secret into the Secret, or new pods cannot join.
clusterSecret: ""

# Monitoring and backups log in as the users NAME-metrics and NAME-backup, whose passwords the chart generates.
# Without access to Kubernetes, name your own Secret, with the keys `metrics`, `backup` and `metrics-user` (NAME-metrics).
usersSecret: ""

# Spread the pods evenly over the values of this label of Kubernetes nodes, and use the value as each node's rack.
# The chart creates a ClusterRole that may get nodes. A node that lacks the label gets no pod.
zones:
  enabled: false
  topologyKey: topology.kubernetes.io/zone

# Objects for the Prometheus Operator.
monitoring:
  podMonitor: false # needs admin.secret
  rules: false # the alert rules; one release is enough for each Prometheus
  interval: 30s
  labels: {} # by which your Prometheus selects these objects

# The schedule `helm` (docs/how-to/schedule-backups.md), and an agent that runs it. Needs admin.secret.
# The chart sets drop=keep unless you have chosen what a drop does. After you turn backups off, run `quorate schedule drop helm`.
backup:
  enabled: false
  to: "" # s3://BUCKET/PREFIX, or the mountPath of one of backup.volumeMounts
  every: 1h
  keep: 7d
  rehearse: 1d # empty: never
  exclude: [] # keyspaces, buckets and topics (topic:NAME)
  envSecret: "" # a Secret with AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
  volumes: []
  volumeMounts: []
  flags: [] # for `quorate backup agent`
  resources: {}
  # With masterKey.secret, the claim NAME-backup-keys holds the file backup.keys, which a restore needs.
  # Keep a current copy outside Kubernetes. Uninstalling leaves the claim in place.
  keysSize: 1Gi

# These apply to all pods. On a volume whose driver ignores fsGroup, another user cannot read the existing data.
# The value "" leaves a field out, for a platform that assigns the ids.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  seccompProfile: {type: RuntimeDefault}
tolerations: []
nodeSelector: {}
priorityClassName: ""

# These apply to the nodes' pods. For a disk for objects, add a claim template, a mount and --chunk-dir.
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraVolumeClaimTemplates: []

# Extra flags for `quorate start`, such as --log-level=debug.
flags: []
