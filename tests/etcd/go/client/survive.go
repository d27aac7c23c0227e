package main

// Puts, compare-and-set, a lock, a lease and a watch run while the caller kills a node. The
// program prints "running", and reads a line when the node is dead.

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	. "quorate.test/etcd/connect"
)

const successesPerPhase = 20

// retry repeats an idempotent call until it succeeds.
func retry[T any](call func() (T, error)) T {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		value, err := call()
		if err == nil {
			return value
		}
		Expect(time.Since(began) < 2*time.Minute, "a call keeps failing: %v", err)
	}
}

type workload struct {
	client                *clientv3.Client
	revisions             sync.Map // of each acknowledged put, by key
	puts, holders         atomic.Int64
	increments, uncertain atomic.Int64
}

func (w *workload) put() bool {
	key := fmt.Sprint("go/put/", w.puts.Add(1))
	reply, err := w.client.Put(ctx, key, key)
	if err == nil {
		w.revisions.Store(key, reply.Header.Revision)
	}
	return err == nil
}

func (w *workload) increment() bool {
	old := retry(func() (*clientv3.GetResponse, error) { return w.client.Get(ctx, "go/counter") })
	next := strconv.Itoa(Must(strconv.Atoi(string(old.Kvs[0].Value))) + 1)
	reply, err := w.client.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision("go/counter"), "=", old.Kvs[0].ModRevision)).
		Then(clientv3.OpPut("go/counter", next)).Commit()
	if err != nil {
		w.uncertain.Add(1)
	} else if reply.Succeeded {
		w.increments.Add(1)
	}
	return true
}

func (w *workload) locker() func() bool {
	session := Must(concurrency.NewSession(w.client, concurrency.WithTTL(600)))
	return func() bool {
		mutex := concurrency.NewMutex(session, "go/lock")
		retry(func() (any, error) { return nil, mutex.Lock(ctx) })
		Expect(w.holders.Add(1) == 1, "the lock has two holders")
		w.put()
		w.holders.Add(-1)
		retry(func() (any, error) { return nil, mutex.Unlock(ctx) })
		return true
	}
}

// run keeps every step going until each has succeeded often enough before and after the kill.
func run(steps ...func() bool) {
	var before, after sync.WaitGroup
	var killed atomic.Bool
	before.Add(len(steps))
	for _, step := range steps {
		repeat := func() {
			for range successesPerPhase {
				for !step() {
					time.Sleep(10 * time.Millisecond)
				}
			}
		}
		after.Go(func() {
			repeat()
			before.Done()
			for !killed.Load() {
				step()
			}
			repeat()
		})
	}
	before.Wait()
	fmt.Println("running")
	Must(bufio.NewReader(os.Stdin).ReadString('\n'))
	killed.Store(true)
	after.Wait()
}

// checkEvents replays the watch. Each write of this test changes one key.
func checkEvents(events clientv3.WatchChan, first int64, final *clientv3.GetResponse) {
	state := map[string]int64{}
	for next := first; next <= final.Header.Revision; {
		reply, open := <-events
		Expect(open && reply.Err() == nil, "the watch ended: %v", reply.Err())
		for _, event := range reply.Events {
			Expect(event.Kv.ModRevision == next, "event %v where revision %d is due", event, next)
			if next++; event.Kv.ModRevision > final.Header.Revision {
				break
			}
			state[string(event.Kv.Key)] = event.Kv.ModRevision
			if event.Type == clientv3.EventTypeDelete {
				delete(state, string(event.Kv.Key))
			}
		}
	}
	Expect(len(state) == len(final.Kvs), "events give %d keys of %d", len(state), len(final.Kvs))
	for _, kv := range final.Kvs {
		Expect(state[string(kv.Key)] == kv.ModRevision, "the events do not lead to %v", kv)
	}
}

func survive([]string) {
	client := Client(Endpoints()...)
	w := &workload{client: client}
	first := Must(client.Put(ctx, "go/counter", "0")).Header.Revision
	events := client.Watch(ctx, "go/", clientv3.WithPrefix(), clientv3.WithRev(first))
	lease := Must(client.Grant(ctx, 600)).ID
	Must(client.Put(ctx, "go/leased", "", clientv3.WithLease(lease)))
	renew := func() bool {
		_, err := client.KeepAliveOnce(ctx, lease)
		return err == nil
	}

	run(w.put, w.increment, w.increment, w.locker(), w.locker(), renew)

	final := retry(func() (*clientv3.GetResponse, error) {
		return client.Get(ctx, "go/", clientv3.WithPrefix())
	})
	checkEvents(events, first, final)
	stored := map[string]int64{}
	for _, kv := range final.Kvs {
		stored[string(kv.Key)] = kv.ModRevision
		if string(kv.Key) == "go/counter" {
			extra := int64(Must(strconv.Atoi(string(kv.Value)))) - w.increments.Load()
			Expect(extra >= 0 && extra <= w.uncertain.Load(), "the counter is off by %d", extra)
		}
	}
	w.revisions.Range(func(key, revision any) bool {
		Expect(stored[key.(string)] == revision, "the acknowledged put of %s is lost", key)
		return true
	})
	Expect(stored["go/leased"] != 0, "the renewed lease lost its key")
	Must(client.Revoke(ctx, lease))
	Expect(Must(client.Get(ctx, "go/leased")).Count == 0, "the revoked lease kept its key")
	fmt.Printf("%d revisions, %d unknown outcomes\n", final.Header.Revision-first, w.uncertain.Load())
}
