apiVersion: v2
name: quorate
description: A distributed database that speaks the Redis, etcd, Kafka and S3 protocols
type: application
version: 0.2.0
appVersion: 0.4.0
