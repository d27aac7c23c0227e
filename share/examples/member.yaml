# One of the three nodes that found a cluster. Only `node` differs between the nodes.
# Create the secret once with `quorate secret new`, and copy it to every node.
# Clients on other hosts need a user with a password or a certificate. See docs/how-to/install.md.
dir: /var/lib/quorate
node: 1
peers:
  1: 10.0.0.1:7379
  2: 10.0.0.2:7379
  3: 10.0.0.3:7379
cluster-secret-file: /etc/quorate/secret
memory: 4GB
# Serve Kafka clients too. They are sent to this node's address in `peers`.
# kafka: 0.0.0.0:9092
