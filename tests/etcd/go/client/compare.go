package main

// client compare ETCD_ENDPOINT SEED ROUNDS: the same random requests go to the server under test
// and to etcd. Replies, errors and watch events must be equal, except for the ids in headers.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	. "quorate.test/etcd/connect"
)

const requestsPerRound, watchesPerRound, differencesShown = 200, 8, 8

type comparison struct {
	generator
	sides                 [2]*grpc.ClientConn
	requests, differences int
}

// clearIDs leaves only the revision in each header. It also clears the lease of a key without a
// value, which etcd 3.7 omits from most keys_only ranges.
func clearIDs(message protoreflect.Message) {
	if header, is := message.Interface().(*pb.ResponseHeader); is {
		header.ClusterId, header.MemberId, header.RaftTerm = 0, 0, 0
	}
	if reply, is := message.Interface().(*pb.RangeResponse); is {
		for _, kv := range reply.Kvs {
			if len(kv.Value) == 0 {
				kv.Lease = 0
			}
		}
	}
	message.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		if field.Message() != nil && field.IsList() {
			for i := range value.List().Len() {
				clearIDs(value.List().Get(i).Message())
			}
		} else if field.Message() != nil {
			clearIDs(value.Message())
		}
		return true
	})
}

func shortened(text string) string {
	return regexp.MustCompile(`x{9,}|y{9,}|z{9,}`).ReplaceAllStringFunc(text, func(run string) string {
		return fmt.Sprint(run[:1], "*", len(run))
	})
}

func (c *comparison) same(what string, got [2]string) {
	if got[0] == got[1] {
		return
	}
	what, got[0], got[1] = shortened(what), shortened(got[0]), shortened(got[1])
	at := 0
	for at < min(len(got[0]), len(got[1])) && got[0][at] == got[1][at] {
		at++
	}
	at = max(at-200, 0)
	fmt.Printf("revision %d, compacted %d: %.1500s\n  ours: %.500s\n  etcd: %.500s\n",
		c.revision, c.compacted, what, got[0][at:], got[1][at:])
	c.differences++
	Expect(c.differences < differencesShown, "%d differences", c.differences)
}

// call reports whether etcd accepted the request.
func (c *comparison) call(method string, request, reply proto.Message) bool {
	var got [2]string
	var err error
	for i, side := range c.sides {
		proto.Reset(reply)
		if err = side.Invoke(ctx, "/etcdserverpb."+method, request, reply); err != nil {
			got[i] = err.Error()
			continue
		}
		clearIDs(reply.ProtoReflect())
		switch r := reply.(type) {
		case *pb.LeaseTimeToLiveResponse:
			r.TTL = min(r.TTL, 1)
			slices.SortFunc(r.Keys, slices.Compare)
		case *pb.LeaseLeasesResponse:
			slices.SortFunc(r.Leases, func(a, b *pb.LeaseStatus) int { return int(a.ID - b.ID) })
		}
		got[i] = fmt.Sprint(reply)
	}
	c.same(fmt.Sprint(method, " ", request), got)
	c.requests++
	header := reply.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader()
	c.revision = max(c.revision, header.GetRevision())
	return err == nil
}

func (c *comparison) request() {
	switch kind := c.IntN(40); {
	case kind < 10:
		c.call("KV/Put", c.put(), &pb.PutResponse{})
	case kind < 22:
		c.call("KV/Range", c.get(), &pb.RangeResponse{})
	case kind < 24:
		c.call("KV/DeleteRange", c.delete(), &pb.DeleteRangeResponse{})
	case kind < 35:
		c.call("KV/Txn", c.txn(3, true), &pb.TxnResponse{})
	case kind < 37:
		grant := &pb.LeaseGrantRequest{ID: c.lease(), TTL: 3600 + c.sometimes(10, 9e9)}
		c.call("Lease/LeaseGrant", grant, &pb.LeaseGrantResponse{})
	case kind == 37:
		c.call("Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: c.lease()}, &pb.LeaseRevokeResponse{})
	case kind == 38:
		ask := &pb.LeaseTimeToLiveRequest{ID: c.lease(), Keys: c.oneIn(2)}
		c.call("Lease/LeaseTimeToLive", ask, &pb.LeaseTimeToLiveResponse{})
	default:
		c.call("Lease/LeaseLeases", &pb.LeaseLeasesRequest{}, &pb.LeaseLeasesResponse{})
	}
}

// startWatch creates a watcher on its own stream. The function that it returns reads the stream
// up to the current revision, or to the watcher's cancellation.
func (c *comparison) startWatch(side *grpc.ClientConn, request *pb.WatchCreateRequest) func() string {
	call, cancel := context.WithCancel(ctx)
	stream := Must(pb.NewWatchClient(side).Watch(call))
	Check(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
	reply := Must(stream.Recv())
	clearIDs(reply.ProtoReflect())
	text := fmt.Sprintln(reply)
	return func() string {
		defer cancel()
		go func() { // etcd ignores a progress request while a watcher catches up
			progress := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
			for stream.Send(&pb.WatchRequest{RequestUnion: progress}) == nil {
				time.Sleep(20 * time.Millisecond)
			}
		}()
		for !reply.Canceled {
			reply = Must(stream.Recv())
			for _, event := range reply.Events {
				text += fmt.Sprintln(event)
			}
			if reply.WatchId == -1 && reply.Header.Revision >= c.revision {
				return text
			}
		}
		return text + fmt.Sprint("cancelled, compacted at ", reply.CompactRevision)
	}
}

func (c *comparison) round() {
	var checks []func()
	for range watchesPerRound {
		request := c.watch()
		ours, theirs := c.startWatch(c.sides[0], request), c.startWatch(c.sides[1], request)
		checks = append(checks, func() { c.same(fmt.Sprint("Watch ", request), [2]string{ours(), theirs()}) })
		for range requestsPerRound / watchesPerRound {
			c.request()
		}
	}
	for range 3 { // past the start of every watcher
		c.call("KV/Put", &pb.PutRequest{Key: []byte("c")}, &pb.PutResponse{})
	}
	for _, check := range checks {
		check()
	}
	compact := &pb.CompactionRequest{Revision: max(c.someRevision(), 1), Physical: true}
	if c.oneIn(2) && c.call("KV/Compact", compact, &pb.CompactionResponse{}) {
		c.compacted = compact.Revision
	}
}

func compare(args []string) {
	seed := Must(strconv.ParseUint(args[1], 10, 64))
	c := &comparison{generator: generator{Rand: rand.New(rand.NewPCG(seed, 0)), revision: 1}}
	for i, endpoint := range []string{Endpoints()[0], args[0]} {
		c.sides[i] = Client(endpoint).ActiveConnection()
	}
	for range Must(strconv.Atoi(args[2])) {
		c.round()
	}
	Expect(c.differences == 0, "%d differences", c.differences)
	fmt.Printf("%d requests, %d revisions\n", c.requests, c.revision)
}
