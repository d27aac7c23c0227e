# Build the image with share/container/Containerfile, and push it to a registry that Kubernetes can read.
image: quorate:0.1.0
imagePullPolicy: IfNotPresent

# The number of founding nodes: 3, 5 or 7. Do not change it later; add nodes with `quorate start --join`.
nodes: 3

# The node's memory budget. The container's memory limit is 1.5 times this value.
memoryMB: 1024
cpu: 500m

storage:
  size: 20Gi
  class: "" # empty: the default storage class

# false: clients in other pods need a user with a password or a certificate. true: every pod has full access.
insecure: false

# Serve Kafka clients on port 9092. Brokers advertise their pods' names, which resolve only inside Kubernetes.
kafka:
  enabled: false

# Serve S3 clients on port 9000. The fragments of objects share each node's volume.
s3:
  enabled: false

# To enable TLS on every port, name a Secret with tls.crt, tls.key and ca.crt, as cert-manager writes them.
# The certificate must be a node certificate of this cluster (docs/reference/security.md), for example from:
#   quorate cert create node any '*.NAME-nodes.NAMESPACE.svc' NAME.NAMESPACE.svc
tls:
  secret: ""

# The nodes authenticate each other with a cluster secret, which the chart generates at the first install.
# If you render the chart without access to Kubernetes, as Argo CD does, name your own Secret here.
# Its key `secret` must hold the output of `quorate secret new`.
clusterSecret: ""

# Extra flags for `quorate start`, such as --log-level=debug.
flags: []
