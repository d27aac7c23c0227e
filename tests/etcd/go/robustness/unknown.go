// A write with an unknown outcome may take effect at any later time, so each one can double the
// checker's search. etcd's own tests settle such writes from etcd's log. This file settles them
// from watches of all keys. Settling only removes explanations, so it cannot hide a violation.
package main

import (
	"context"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"

	. "quorate.test/etcd/connect"
)

const firstWrite = 2 // the revision of an empty store is 1

// watchAll records every event at one endpoint. The returned function waits for a revision.
func watchAll(ctx context.Context, clients *client.ClientSet, endpoint string) func(int64) {
	watcher := Must(clients.NewClient([]string{endpoint}))
	goal, done := make(chan int64), make(chan struct{})
	go func() {
		defer close(done)
		next, last := int64(firstWrite), int64(0)
		replies := watcher.Watch(ctx, "", next, true, false, false)
		for last == 0 || next <= last {
			select {
			case last = <-goal:
			case reply, isOpen := <-replies:
				next = max(next, reply.CompactRevision)
				if count := len(reply.Events); count > 0 {
					next = reply.Events[count-1].Kv.ModRevision + 1
				}
				if !isOpen {
					replies = watcher.Watch(ctx, "", next, true, false, false)
				}
			}
		}
	}()
	return func(revision int64) {
		goal <- revision
		<-done
	}
}

type sighting struct {
	revision int64
	at       time.Duration
}

// seenPuts also says whether the watches of all keys have reported every revision.
func seenPuts(reports []report.ClientReport) (puts map[model.Event]sighting, isComplete bool) {
	puts, revisions := map[model.Event]sighting{}, map[int64]bool{}
	for _, r := range reports {
		for _, watch := range r.Watch {
			if watch.Request.Key != "" {
				continue
			}
			for _, reply := range watch.Responses {
				for _, event := range reply.Events {
					revisions[event.Revision] = true
					if old, known := puts[event.Event]; !known || reply.Time < old.at {
						puts[event.Event] = sighting{event.Revision, reply.Time}
					}
				}
			}
		}
	}
	for revision := report.OperationsMaxRevision(reports); revision >= firstWrite; revision-- {
		if !revisions[revision] {
			return puts, false
		}
	}
	return puts, true
}

// findPut relies on the traffic, which gives each put a value of its own. A branch that only
// deletes leaves no such trace.
func findPut(txn *model.TxnRequest, puts map[model.Event]sighting) (seen sighting, isTraceable bool) {
	isTraceable = true
	for _, branch := range [][]model.EtcdOperation{txn.OperationsOnSuccess, txn.OperationsOnFailure} {
		hasPut, hasDelete := false, false
		for _, op := range branch {
			hasPut = hasPut || op.Type == model.PutOperation
			hasDelete = hasDelete || op.Type == model.DeleteOperation
			event := model.Event{Type: model.PutOperation, Key: op.Put.Key, Value: op.Put.Value}
			if found, known := puts[event]; known && op.Type == model.PutOperation {
				return found, true
			}
		}
		isTraceable = isTraceable && (hasPut || !hasDelete)
	}
	return seen, isTraceable
}

// settleWrites changes the reports in place, and counts the unknown writes before and after.
func settleWrites(reports []report.ClientReport) (unknown, left int) {
	puts, isComplete := seenPuts(reports)
	for i, r := range reports {
		kept := r.KeyValue[:0]
		for _, op := range r.KeyValue {
			request := op.Input.(model.EtcdRequest)
			if op.Output.(model.MaybeEtcdResponse).Error != "" && !request.IsRead() {
				unknown++
				seen, isTraceable := sighting{}, false
				if request.Type == model.Txn {
					seen, isTraceable = findPut(request.Txn, puts)
				}
				switch {
				case seen.revision != 0:
					op.Output = model.MaybeEtcdResponse{Persisted: true, PersistedRevision: seen.revision}
					op.Return = max(op.Return, seen.at.Nanoseconds())
				case isTraceable && isComplete:
					continue
				default:
					left++
				}
			}
			kept = append(kept, op)
		}
		reports[i].KeyValue = kept
	}
	return unknown, left
}
