module quorate.test/etcd

go 1.27.0

require (
	go.etcd.io/etcd/api/v3 v3.7.5
	go.etcd.io/etcd/client/v3 v3.7.5
	go.etcd.io/etcd/etcdctl/v3 v3.7.5
	go.etcd.io/etcd/server/v3 v3.7.5
	go.etcd.io/etcd/tests/v3 v3.7.5
	k8s.io/apiserver v0.38.0
)
