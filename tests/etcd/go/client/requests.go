package main

// Random requests over few keys and leases, so that they meet each other and every error.

import (
	"math/rand/v2"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// With at most 12 keys etcd's sort is stable, so ties have one order.
var keys = []string{"a", "a\x00", "a/1", "a/2", "ab", "b", "b/1", "c", "\x00", "\xff\xff"}

type generator struct {
	*rand.Rand
	revision, compacted int64
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// sometimes returns the value once in n times, and otherwise 0.
func (g *generator) sometimes(n int, value int64) int64 {
	if g.oneIn(n) {
		return value
	}
	return 0
}

func (g *generator) key() []byte {
	if g.oneIn(100) {
		return nil
	}
	return []byte(keys[g.IntN(len(keys))])
}

func (g *generator) end() []byte {
	return [][]byte{nil, nil, {0}, g.key(), g.key()}[g.IntN(5)]
}

func (g *generator) value() []byte {
	return []byte(strings.Repeat(string(rune('x'+g.IntN(3))), []int{0, 1, 1, 2, 1024, 1025}[g.IntN(6)]))
}

func (g *generator) lease() int64 { return 1 + g.Int64N(4) }

func (g *generator) someRevision() int64 {
	return []int64{g.revision - g.Int64N(20), g.revision + g.Int64N(3), g.compacted - 1 + g.Int64N(3),
		g.compacted + g.Int64N(g.revision-g.compacted+1)}[g.IntN(4)]
}

func (g *generator) get() *pb.RangeRequest {
	request := &pb.RangeRequest{
		Key: g.key(), RangeEnd: g.end(), Limit: g.sometimes(2, g.Int64N(6)-1),
		Revision:     g.sometimes(3, g.someRevision()),
		SortOrder:    pb.RangeRequest_SortOrder(g.sometimes(2, g.Int64N(3)) + g.sometimes(200, 7)),
		SortTarget:   pb.RangeRequest_SortTarget(g.sometimes(2, g.Int64N(5))),
		Serializable: g.oneIn(4), KeysOnly: g.oneIn(5), CountOnly: g.oneIn(8),
		MinModRevision: g.sometimes(8, g.someRevision()), MaxModRevision: g.sometimes(8, g.someRevision()),
		MinCreateRevision: g.sometimes(8, g.someRevision()),
		MaxCreateRevision: g.sometimes(8, g.someRevision()),
	}
	// Given a target but no order, etcd applies the limit before it sorts. Quorate sorts first.
	if request.Limit > 0 && request.SortTarget != pb.RangeRequest_KEY {
		request.SortOrder = max(request.SortOrder, pb.RangeRequest_ASCEND)
	}
	return request
}

func (g *generator) put() *pb.PutRequest {
	put := &pb.PutRequest{Key: g.key(), PrevKv: g.oneIn(2), IgnoreValue: g.oneIn(10), IgnoreLease: g.oneIn(10)}
	if !put.IgnoreValue || g.oneIn(10) {
		put.Value = g.value()
	}
	put.Lease = g.sometimes(5, g.lease())
	return put
}

func (g *generator) delete() *pb.DeleteRangeRequest {
	request := &pb.DeleteRangeRequest{Key: g.key(), PrevKv: g.oneIn(2)}
	if g.oneIn(3) {
		request.RangeEnd = g.end()
	}
	return request
}

func (g *generator) compare() *pb.Compare {
	c := &pb.Compare{Key: g.key(), RangeEnd: g.end(), Result: pb.Compare_CompareResult(g.IntN(4)),
		Target: pb.Compare_CompareTarget(g.IntN(5))}
	switch c.Target {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: g.Int64N(4)}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: g.sometimes(2, g.someRevision())}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: g.sometimes(2, g.someRevision())}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: g.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: g.sometimes(2, g.lease())}
	}
	return c
}

// operations avoids three requests on which Quorate differs on purpose. etcd misses an overlap of
// a put with a delete that has no end, or that lies in a later nested Txn. It also takes a negative
// revision within a Txn for a compacted one, and elsewhere for the current one.
func (g *generator) operations(depth int, mayDelete bool) (list []*pb.RequestOp) {
	nestedMayDelete := mayDelete
	for range g.IntN(4) {
		op := &pb.RequestOp{}
		switch kind := g.IntN(7); {
		case kind < 3:
			op.Request = &pb.RequestOp_RequestPut{RequestPut: g.put()}
		case kind == 3 && mayDelete:
			request := g.delete()
			if string(request.RangeEnd) == "\x00" {
				request.RangeEnd = []byte("\xff\xff\xff")
			}
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}
		case kind == 4 && depth > 0:
			op.Request = &pb.RequestOp_RequestTxn{RequestTxn: g.txn(depth-1, nestedMayDelete)}
			nestedMayDelete = false
		default:
			request := g.get()
			request.Revision = max(request.Revision, 0)
			op.Request = &pb.RequestOp_RequestRange{RequestRange: request}
		}
		list = append(list, op)
	}
	return list
}

func (g *generator) txn(depth int, mayDelete bool) *pb.TxnRequest {
	txn := &pb.TxnRequest{Success: g.operations(depth, mayDelete), Failure: g.operations(depth, mayDelete)}
	for range g.IntN(3) {
		txn.Compare = append(txn.Compare, g.compare())
	}
	return txn
}

func (g *generator) watch() *pb.WatchCreateRequest {
	request := &pb.WatchCreateRequest{Key: g.key(), RangeEnd: g.end(), PrevKv: g.oneIn(2),
		StartRevision: g.sometimes(2, max(g.someRevision(), 0)), Fragment: g.oneIn(4)}
	if g.oneIn(3) {
		request.Filters = append(request.Filters, pb.WatchCreateRequest_FilterType(g.IntN(2)))
	}
	return request
}
