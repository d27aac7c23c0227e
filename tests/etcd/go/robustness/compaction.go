package main

import (
	"context"
	"math/rand"
	"time"

	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
)

// linearCompaction takes the current revision from a linearizable read. The loop of etcd's own
// traffic takes it from Status, which a lagging member may answer, and then panics.
type linearCompaction struct{ traffic.Traffic }

func (linearCompaction) RunCompactLoop(ctx context.Context, c *client.RecordingClient, p traffic.RunCompactLoopParam) {
	for {
		select {
		case <-p.Finish:
			return
		case <-time.After(p.Period):
		}
		limited, cancel := context.WithTimeout(ctx, traffic.RequestTimeout)
		reply, err := c.Get(limited, "key")
		cancel()
		if err == nil {
			// Some of these revisions are compacted already, and a few lie in the future.
			// The client records the outcome.
			_, _ = c.Compact(ctx, max(firstWrite, reply.Header.Revision+10-rand.Int63n(200)))
		}
	}
}
