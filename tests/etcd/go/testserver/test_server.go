// Package testserver replaces the package of this name in a copy of k8s.io/apiserver, so that
// Kubernetes' storage tests get Quorate instead of an embedded etcd.
package testserver

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// NewTestConfig returns a configuration of which RunEtcd reads only the progress interval.
func NewTestConfig(testing.TB) *embed.Config {
	return &embed.Config{}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// RunEtcd asks the suite for an empty server, which lives until the connection closes.
func RunEtcd(t testing.TB, config *embed.Config) *kubernetes.Client {
	interval := 10 * time.Minute
	if config != nil && config.WatchProgressNotifyInterval != 0 {
		interval = config.WatchProgressNotifyInterval
	}
	suite := must(net.Dial("unix", os.Getenv("SERVER_FACTORY")))
	t.Cleanup(func() { suite.Close() })
	must(fmt.Fprintln(suite, interval.Milliseconds()))
	endpoint := strings.TrimSpace(must(bufio.NewReader(suite).ReadString('\n')))

	client := must(kubernetes.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}))
	t.Cleanup(func() { client.Close() })
	// Some tests count the reads through these recorders.
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV, client.Kubernetes = storagetesting.NewKVRecorder(client.KV, lists), lists
	return client
}
