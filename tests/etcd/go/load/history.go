package main

import (
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	. "quorate.test/etcd/connect"
)

// list reads the keys of the put load as Kubernetes does: in pages, at one revision, and from
// the endpoints in turn.
func list() figures {
	client := Client(Endpoints()...)
	began, key, revision := time.Now(), "load/", int64(0)
	for left := *keys; left > 0; {
		page := Must(client.Get(ctx, key, clientv3.WithRange("load0"), clientv3.WithLimit(500), clientv3.WithRev(revision)))
		Expect(page.Count == left, "a page counts %d keys of %d", page.Count, left)
		if revision == 0 {
			revision = page.Header.Revision
		}
		left -= int64(len(page.Kvs))
		key = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
	return figures{"ms": time.Since(began).Seconds() * 1e3}
}

// resume writes -count other keys between two changes of a range. Then -streams watchers on each
// connection resume behind the first change, all at one endpoint, and wait for the second.
func resume() figures {
	writer := Client(Endpoints()[0])
	seen := Must(writer.Put(ctx, "load/resume", "")).Header.Revision
	calls("Put", &pb.PutRequest{Key: []byte("other-load/........"), Value: make([]byte, *valueBytes)})
	wanted := Must(writer.Delete(ctx, "load/resume")).Header.Revision
	request := create("load/", "load0")
	request.GetCreateRequest().StartRevision = seen + 1
	var open []pb.Watch_WatchClient
	for range *connections {
		open = append(open, watchers(Endpoints()[0], "", 0))
	}
	var running sync.WaitGroup
	began := time.Now()
	for _, stream := range open {
		running.Go(func() {
			for range *streams {
				Check(stream.Send(request))
			}
			for left := *streams; left > 0; {
				reply := Must(stream.Recv())
				Expect(!reply.Canceled, "a watcher was cancelled: %v", reply)
				for _, event := range reply.Events {
					Expect(event.Kv.ModRevision == wanted, "a wrong event: %v", event)
					left--
				}
			}
		})
	}
	running.Wait()
	return figures{"ms": time.Since(began).Seconds() * 1e3}
}
