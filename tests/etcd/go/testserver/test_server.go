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

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// RunEtcd asks the suite for an empty server, which lives until the connection closes. Of the
// configuration, only the progress interval has an effect.
func RunEtcd(t testing.TB, changes ...func(*embed.Config)) *kubernetes.Client {
	config := embed.Config{WatchProgressNotifyInterval: 10 * time.Minute}
	for _, change := range changes {
		change(&config)
	}
	suite := must(net.Dial("unix", os.Getenv("SERVER_FACTORY")))
	t.Cleanup(func() { suite.Close() })
	must(fmt.Fprintln(suite, config.WatchProgressNotifyInterval.Milliseconds()))
	endpoint := strings.TrimSpace(must(bufio.NewReader(suite).ReadString('\n')))

	client := must(kubernetes.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}))
	t.Cleanup(func() { client.Close() })
	// Some tests count the reads through these recorders.
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.KV, client.Kubernetes = storagetesting.NewKVRecorder(client.KV, lists), lists
	return client
}
