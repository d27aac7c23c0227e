package main

// client fence CLIENTS with|without: each client takes the lock "writer" and writes its token. Then
// it pauses until its lease has ended and the next holder has written, and writes again. The
// program prints how often an older token replaced a newer one, and how many writes were refused.

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"google.golang.org/grpc/metadata"

	. "quorate.test/etcd/connect"
)

type resource struct {
	client    *clientv3.Client
	sendToken bool
}

// write returns the revision of the write, or 0 if the store refused the token.
func (r resource) write(token int64) int64 {
	call := ctx
	if r.sendToken {
		call = metadata.AppendToOutgoingContext(ctx, "quorate-fence", fmt.Sprint("writer:", token))
	}
	return retry(func() (int64, error) {
		reply, err := r.client.Put(call, "resource", fmt.Sprint(token))
		if err == nil {
			return reply.Header.Revision, nil
		}
		if strings.Contains(strings.ToLower(err.Error()), "fenc") {
			return 0, nil
		}
		return 0, err
	})
}

// acquire takes the lock, writes, and stops renewing. On a slow machine the lease can end
// before the write, and the client starts again.
func (r resource) acquire() (token, revision int64) {
	revision = retry(func() (int64, error) {
		for {
			session, err := concurrency.NewSession(r.client, concurrency.WithTTL(2))
			if err != nil {
				return 0, err
			}
			mutex := concurrency.NewMutex(session, "writer")
			var written int64
			if mutex.Lock(ctx) == nil {
				if own, err := r.client.Get(ctx, mutex.Key()); err == nil && own.Count == 1 {
					token = own.Kvs[0].CreateRevision
					written = r.write(token)
				}
			}
			session.Orphan()
			if written != 0 {
				return written, nil
			}
		}
	})
	return token, revision
}

// follow calls visit with each token written from this revision on, until it returns false.
func (r resource) follow(from int64, visit func(token, revision int64) bool) {
	for reply := range r.client.Watch(ctx, "resource", clientv3.WithRev(from)) {
		for _, event := range reply.Events {
			if !visit(Must(strconv.ParseInt(string(event.Kv.Value), 10, 64)), event.Kv.ModRevision) {
				return
			}
		}
	}
	Expect(false, "the watch ended")
}

func fence(args []string) {
	clients, endpoints := Must(strconv.Atoi(args[0])), Endpoints()
	var acquired, finished sync.WaitGroup
	var refused atomic.Int64
	acquired.Add(clients)
	for i := range clients {
		r := resource{Client(endpoints[i%len(endpoints)]), args[1] == "with"}
		finished.Go(func() {
			token, revision := r.acquire()
			acquired.Done()
			r.follow(revision, func(seen, _ int64) bool { return seen <= token })
			if r.write(token) == 0 {
				refused.Add(1)
			}
		})
	}
	acquired.Wait()
	last := resource{Client(endpoints...), args[1] == "with"}
	last.acquire()
	finished.Wait()

	end := Must(last.client.Get(ctx, "resource")).Kvs[0].ModRevision
	var newest, violations int64
	last.follow(1, func(token, revision int64) bool {
		if token < newest {
			violations++
		}
		newest = max(newest, token)
		return revision < end
	})
	fmt.Printf(`{"violations": %d, "refused": %d}`+"\n", violations, refused.Load())
}
