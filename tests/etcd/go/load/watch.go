package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/net/http2"
	"google.golang.org/protobuf/proto"

	. "quorate.test/etcd/connect"
)

var ctx = context.Background()

func create(key, end string) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: []byte(end)}}}
}

// stall watches the keys of the put load on every stream, and never opens a stream's window
// again. It prints a line when all watchers exist, and keeps them until the input ends.
func stall() figures {
	request := framed(Must(proto.Marshal(create("load/", "load0"))))
	for _, c := range dialAll() {
		for range *streams {
			c.send("/etcdserverpb.Watch/Watch", request, false)
		}
		for created := map[uint32]bool{}; len(created) < *streams; {
			frame, ended := c.receive()
			Expect(!ended, "a watch ended with status %s", c.status)
			if frame.Header().Type == http2.FrameData {
				created[frame.Header().StreamID] = true
			}
		}
		go func() {
			for {
				c.receive()
			}
		}()
	}
	fmt.Println("watching")
	Must(io.ReadAll(os.Stdin))
	return figures{}
}

func watchers(endpoint, key string, n int) pb.Watch_WatchClient {
	stream := Must(pb.NewWatchClient(Client(endpoint).ActiveConnection()).Watch(ctx))
	for range n {
		Check(stream.Send(create(key, "")))
	}
	for range n {
		reply := Must(stream.Recv())
		Expect(reply.Created && !reply.Canceled, "a watcher was refused: %v", reply)
	}
	return stream
}

// delay measures from sending a put to the first endpoint until its event arrives from the second.
func delay() figures {
	writer, stream := Client(Endpoints()[0]), watchers(Endpoints()[1], "delay", 1)
	var times []time.Duration
	for range *count {
		time.Sleep(37 * time.Millisecond) // the cluster is quiet, and out of step with heartbeats
		began := time.Now()
		go func() { Must(writer.Put(ctx, "delay", "")) }()
		Expect(len(Must(stream.Recv()).Events) == 1, "a response without one event")
		times = append(times, time.Since(began))
	}
	return percentiles(times)
}

// fanout puts one key that has -streams watchers on each connection, and checks that each gets
// every event once and in order.
func fanout() figures {
	endpoints := Endpoints()
	writer := Client(endpoints[0])
	Must(writer.Delete(ctx, "fanout"))
	var running sync.WaitGroup
	var events atomic.Int64
	for i := range *connections {
		stream := watchers(endpoints[i%len(endpoints)], "fanout", *streams)
		running.Go(func() {
			versions := map[int64]int64{}
			for left := *count * int64(*streams); left > 0; {
				reply := Must(stream.Recv())
				Expect(!reply.Canceled, "a watcher was cancelled: %v", reply)
				for _, event := range reply.Events {
					versions[reply.WatchId]++
					Expect(event.Kv.Version == versions[reply.WatchId], "an event is missing or repeated")
				}
				left -= int64(len(reply.Events))
				events.Add(int64(len(reply.Events)))
			}
		})
	}
	began := time.Now()
	for range *count {
		Must(writer.Put(ctx, "fanout", "value"))
	}
	running.Wait()
	return figures{"events": float64(events.Load()), "rate": float64(events.Load()) / time.Since(began).Seconds()}
}
