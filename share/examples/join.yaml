# A node that joins a running cluster. `host` is its own address, and `join` is the peer address of any member.
dir: /var/lib/quorate
host: 10.0.0.4
join: 10.0.0.1:7379
cluster-secret-file: /etc/quorate/secret # the cluster secret, or a token from `quorate secret token` on a member
memory: 4GB
# Serve Kafka clients too. They are sent to `host`.
# kafka: 0.0.0.0:9092
