// The packages that etcd's Go client ships for applications, each with its defaults.
package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
	"go.etcd.io/etcd/client/v3/leasing"
	"go.etcd.io/etcd/client/v3/mirror"
	"go.etcd.io/etcd/client/v3/namespace"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.etcd.io/etcd/client/v3/ordering"
	. "quorate.test/etcd/connect"
)

const workers, rounds = 6, 10

var ctx = context.Background()
var members []string // their client URLs, as MemberList has them

// inParallel runs the workers, each with a client of its own at one of the endpoints.
func inParallel(work func(worker int, c *clientv3.Client)) {
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			c := Client(members[worker%len(members)])
			defer c.Close()
			work(worker, c)
		})
	}
	group.Wait()
}

func number(kv clientv3.KV, key string) int {
	if rows := Must(kv.Get(ctx, key)).Kvs; len(rows) > 0 {
		return Must(strconv.Atoi(string(rows[0].Value)))
	}
	return 0
}

func increment(kv clientv3.KV, key string) {
	Must(kv.Put(ctx, key, strconv.Itoa(number(kv, key)+1)))
}

func expectCount(kv clientv3.KV, key string) {
	got := number(kv, key)
	Expect(got == workers*rounds, "%s counted %d of %d", key, got, workers*rounds)
}

func mutexes(c *clientv3.Client) {
	inParallel(func(_ int, c *clientv3.Client) {
		session := Must(concurrency.NewSession(c))
		mutex, shared := concurrency.NewMutex(session, "/mutex"), recipe.NewRWMutex(session, "/rw")
		for range rounds {
			Check(mutex.Lock(ctx))
			increment(c, "Mutex")
			Check(mutex.Unlock(ctx))
			Check(shared.Lock())
			increment(c, "RWMutex")
			Check(shared.Unlock())
		}
	})
	expectCount(c, "Mutex")
	expectCount(c, "RWMutex")
}

func elections(c *clientv3.Client) {
	inParallel(func(worker int, c *clientv3.Client) {
		election := concurrency.NewElection(Must(concurrency.NewSession(c)), "/election")
		for round := range rounds {
			name := fmt.Sprint(worker, "-", round)
			Check(election.Campaign(ctx, name))
			observing, stop := context.WithCancel(ctx)
			leader := string((<-election.Observe(observing)).Kvs[0].Value)
			stop()
			Expect(leader == name, "%s was elected, and observes %s", name, leader)
			increment(c, "Election")
			Check(election.Resign(ctx))
		}
	})
	expectCount(c, "Election")
}

func transactions(c *clientv3.Client) {
	for _, isolation := range []concurrency.Isolation{
		concurrency.SerializableSnapshot, concurrency.Serializable, concurrency.RepeatableReads,
	} {
		key := fmt.Sprint("STM", isolation)
		inParallel(func(_ int, c *clientv3.Client) {
			for range rounds {
				Must(concurrency.NewSTM(c, func(stm concurrency.STM) error {
					count, _ := strconv.Atoi(stm.Get(key))
					stm.Put(key, strconv.Itoa(count+1))
					return nil
				}, concurrency.WithIsolation(isolation)))
			}
		})
		expectCount(c, key)
	}
}

func queues(*clientv3.Client) {
	var taken sync.Map
	inParallel(func(worker int, c *clientv3.Client) {
		barrier := recipe.NewDoubleBarrier(Must(concurrency.NewSession(c)), "/barrier", workers)
		queue := recipe.NewQueue(c, "/queue")
		Check(barrier.Enter())
		for round := range rounds {
			Check(queue.Enqueue(fmt.Sprint(worker, "-", round)))
			job, isRepeated := taken.LoadOrStore(Must(queue.Dequeue()), worker)
			Expect(!isRepeated, "worker %v had this job already", job)
		}
	})
}

func naming(c *clientv3.Client) {
	manager := Must(endpoints.NewManager(c, "service"))
	updates := Must(manager.NewWatchChannel(ctx))
	lease := Must(c.Grant(ctx, 600)).ID
	Check(manager.AddEndpoint(ctx, "service/a", endpoints.Endpoint{Addr: "a:1"},
		clientv3.WithLease(lease)))
	Expect((<-updates)[0].Endpoint.Addr == "a:1", "the endpoint is announced")
	Must(c.Revoke(ctx, lease))
	Expect((<-updates)[0].Op == endpoints.Delete, "the endpoint ends with its lease")
}

func namespaces(c *clientv3.Client) {
	kv := namespace.NewKV(c.KV, "tenant/")
	written := Must(kv.Put(ctx, "a", "1")).Header.Revision
	events := namespace.NewWatcher(c.Watcher, "tenant/").Watch(ctx, "", clientv3.WithFromKey(),
		clientv3.WithRev(written))
	Expect(string((<-events).Events[0].Kv.Key) == "a", "the event has no prefix")
	Expect(Must(kv.Delete(ctx, "", clientv3.WithFromKey())).Deleted == 1, "one key is deleted")
}

// A write revokes the cached copy of every other client.
func caches(c *clientv3.Client) {
	var views [2]clientv3.KV
	for i := range views {
		view, stop, err := leasing.NewKV(Client(members[i]), "/leasing/")
		Check(err)
		defer stop()
		views[i] = view
	}
	for i := range workers * rounds {
		increment(views[i%2], "leasing")
		Expect(number(views[i%2], "leasing") == i+1, "the writer reads its write")
	}
	expectCount(c, "leasing")
}

func mirrors(c *clientv3.Client) {
	const batches, batchKeys = 12, 100 // more than one page of the syncer
	for batch := range batches {
		var puts []clientv3.Op
		for i := range batchKeys {
			puts = append(puts, clientv3.OpPut(fmt.Sprint("mirror/", batch, "/", i), ""))
		}
		Must(c.Txn(ctx).Then(puts...).Commit())
	}
	syncer, copied := mirror.NewSyncer(c, "mirror/", 0), 0
	pages, errors := syncer.SyncBase(ctx)
	Must(c.Put(ctx, "mirror/late", ""))
	for page := range pages {
		copied += len(page.Kvs)
	}
	Check(<-errors)
	Expect(copied == batches*batchKeys, "the base has %d keys", copied)
	first := string((<-syncer.SyncUpdates(ctx)).Events[0].Kv.Key)
	Expect(first == "mirror/late", "the first update is %s", first)
}

func order(c *clientv3.Client) {
	kv := ordering.NewKV(c.KV, func(clientv3.Op, clientv3.OpResponse, int64) error {
		return fmt.Errorf("a linearizable read went back in time")
	})
	for range workers * rounds {
		increment(kv, "ordering")
	}
	expectCount(kv, "ordering")
}

func main() {
	time.AfterFunc(15*time.Minute, func() { Expect(false, "the test hangs") })
	c := Client(Endpoints()...)
	Check(c.Sync(ctx))
	members = c.Endpoints()
	for _, test := range []func(*clientv3.Client){
		mutexes, elections, transactions, queues, naming, namespaces, caches, mirrors, order,
	} {
		test(c)
	}
	fmt.Println("ok")
}
