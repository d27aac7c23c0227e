// robustness etcd|kubernetes DIRECTORY: run that traffic of etcd's robustness tests until the input
// ends, save its history in DIRECTORY, and check the history with their linearizability model.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	. "quorate.test/etcd/connect"
)

func record(kind traffic.Traffic) []report.ClientReport {
	ctx, endpoints := context.Background(), Endpoints()
	clients := client.NewSet(identity.NewIDProvider(), time.Now())
	defer clients.Close()
	// A write that times out has an unknown outcome, and each such write slows the search.
	traffic.RequestTimeout = 10 * time.Second
	Check(traffic.CheckEmptyDatabaseAtStart(ctx, zap.NewNop(), endpoints, clients))

	var awaitRevision []func(int64)
	for _, endpoint := range endpoints {
		awaitRevision = append(awaitRevision, watchAll(ctx, clients, endpoint))
	}
	var running sync.WaitGroup
	finish := make(chan struct{})
	limiter := rate.NewLimiter(300, 10)
	keys, objects := traffic.NewKeyStore(10, "key"), traffic.NewKubernetesStorage()
	Check(traffic.SimulateKeyValueTraffic(ctx, &running, &traffic.KeyValueMedium, endpoints, clients, kind,
		traffic.RunTrafficLoopParam{
			QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: finish,
			IDs: clients.IdentityProvider(), LeaseIDStorage: identity.NewLeaseIDStorage(),
			NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(3),
		}))
	Check(traffic.SimulateWatchTraffic(ctx, &running, &traffic.WatchDefault, endpoints, clients, kind,
		traffic.RunWatchLoopParam{
			QPSLimiter: limiter, KeyStore: keys, Storage: objects, Finish: finish,
			Config: traffic.WatchDefault, Logger: zap.NewNop(),
		}))
	Check(traffic.SimulateCompactionTraffic(ctx, &running, &traffic.CompactionDefault, endpoints, clients, kind,
		traffic.RunCompactLoopParam{Period: time.Second, Finish: finish}))
	fmt.Println("running")
	Must(io.ReadAll(os.Stdin))
	close(finish)
	running.Wait()
	last := Must(Must(clients.NewClient(endpoints)).Get(ctx, "key")).Header.Revision
	for _, await := range awaitRevision {
		await(last)
	}
	return clients.Reports()
}

// checkWatches stands in for etcd's watch checks, which need etcd's own log: revisions never go
// back, no event follows a progress notification that covers it, and all watchers agree.
func checkWatches(reports []report.ClientReport) (events int) {
	type change struct {
		revision int64
		key      string
	}
	seen := map[change]model.PersistedEvent{}
	for _, r := range reports {
		for _, watch := range r.Watch {
			var complete int64
			for _, reply := range watch.Responses {
				last := complete
				for _, event := range reply.Events {
					Expect(event.Revision > complete && event.Revision >= last, "out of order: %+v", event)
					last = event.Revision
					other, known := seen[change{event.Revision, event.Key}]
					Expect(!known || other == event.PersistedEvent, "%+v and %+v", other, event)
					seen[change{event.Revision, event.Key}] = event.PersistedEvent
					events++
				}
				if complete = last; reply.IsProgressNotify {
					complete = max(complete, reply.Revision)
				}
			}
		}
	}
	return events
}

func main() {
	kind := map[string]traffic.Traffic{
		"etcd": linearCompaction{traffic.EtcdPutDeleteLease}, "kubernetes": traffic.Kubernetes,
	}[os.Args[1]]
	reports := record(kind)
	history := Must(report.NewTestReport(zap.NewNop(), os.Args[2], nil, nil))
	history.SetClientReports(reports)
	Check(history.SaveEtcdData())
	unknown, left := settleWrites(reports)
	fmt.Printf("%d unknown writes, of which %d stay unknown; ", unknown, left)
	config := validate.Config{ExpectRevisionUnique: kind.ExpectUniqueRevision()}
	result := validate.ValidateAndReturnVisualize(zap.NewNop(), config, reports, nil, 5*time.Minute)
	Check(result.Error())
	Expect(result.Linearization.Status == validate.Success, "not checked: %v", result.Linearization.Result)
	operations := 0
	for _, r := range reports {
		operations += len(r.KeyValue)
	}
	fmt.Printf("%d operations, %d watch events\n", operations, checkWatches(reports))
}
