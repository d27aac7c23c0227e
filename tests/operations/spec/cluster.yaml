# One object of each kind. Links need a second cluster, so run.py adds those.
version: 1
settings:
  replace-after: 10m
  merge-bytes: 0
kafka:
  num.partitions: 2
keyspaces:
  shop:
    partitions: hash:2
    maxmemory: 1gb
    description: "Orders of the café"
    functions:
      audit: |
        #!lua name=audit
        redis.register_function('note', function(keys) return redis.call('INCR', keys[1]) end)
    indexes:
      orders-1: ON HASH PREFIX 1 order SCHEMA customer TAG total NUMERIC
    aliases:
      orders: orders-1
    triggers:
      audit:
        from: "shop/order:"
        keys: ["audit:$customer"]
        function: note
  reports:
    views:
      spend: {from: "shop/order:", keys: "spend:$customer", sum: total}
  stats:
    processors:
      hits: {from: "topic:clicks", keys: "hits:$page", count: yes}
  prices:
    origin:
      url: http://127.0.0.1:9/prices/$key
      ttl: 1m
  carts:
    consistency: eventual
    sloppy: on
  flags: {consistency: causal}
  leases: {leader: none}
  registry: {model: etcd, history: 1h}
buckets:
  photos:
    public: yes
topics:
  clicks:
    partitions: 2
    retention: 3d
roles:
  clerk: "+@read ~order:* keyspace=shop"
users:
  admin:
    rules: on role=admin
    password-file: admin.pw
  default: "off"
  ann:
    rules: on role=clerk home=shop
    password-file: ann.pw
    scram: yes
