// Package connect opens clients from the environment variables that etcdctl reads.
package connect

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// Expect ends the program with a message unless the claim holds.
func Expect(claim bool, format string, args ...any) {
	if !claim {
		fmt.Printf("FAILED: "+format+"\n", args...)
		os.Exit(1)
	}
}

// Check ends the program on an error.
func Check(err error) {
	Expect(err == nil, "%v", err)
}

// Must returns the value of a call that may not fail.
func Must[T any](value T, err error) T {
	Check(err)
	return value
}

// Endpoints has no default, so a test cannot reach a server that it did not start.
func Endpoints() []string {
	list := os.Getenv("ETCDCTL_ENDPOINTS")
	Expect(list != "", "ETCDCTL_ENDPOINTS is not set")
	return strings.Split(list, ",")
}

// Client connects to these endpoints.
func Client(endpoints ...string) *clientv3.Client {
	config := clientv3.Config{
		Endpoints:          endpoints,
		DialTimeout:        time.Minute,
		MaxCallSendMsgSize: 64 << 20,
		Logger:             zap.NewNop(),
	}
	config.Username, config.Password, _ = strings.Cut(os.Getenv("ETCDCTL_USER"), ":")
	if file := os.Getenv("ETCDCTL_CACERT"); file != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(Must(os.ReadFile(file)))
	}
	return Must(clientv3.New(config))
}
