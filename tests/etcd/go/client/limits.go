package main

// Oversized, malformed and deeply nested requests fail, and the connection keeps working.

import (
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	. "quorate.test/etcd/connect"
)

// verbatim sends bytes as they are.
type verbatim struct{}

func (verbatim) Marshal(message any) ([]byte, error) { return message.([]byte), nil }
func (verbatim) Unmarshal([]byte, any) error         { return nil }
func (verbatim) Name() string                        { return "proto" }

func nestedTxn(depth int) (message []byte) {
	for range depth {
		for _, field := range []protowire.Number{4, 2} { // request_txn, success
			tag := protowire.AppendTag(nil, field, protowire.BytesType)
			message = protowire.AppendBytes(tag, message)
		}
	}
	return message
}

func putOf(bytes int) []byte {
	return Must(proto.Marshal(&pb.PutRequest{Key: []byte("limits"), Value: make([]byte, bytes)}))
}

func limits([]string) {
	client := Client(Endpoints()[0])
	type anyOf = []codes.Code
	for _, c := range []struct {
		name, method string
		message      []byte
		codes        anyOf
		text         string
	}{
		{"a value of 1 MiB", "Put", putOf(1 << 20), anyOf{codes.OK}, ""},
		{"a value of 1.6 MB", "Put", putOf(1_600_000), anyOf{codes.InvalidArgument},
			"etcdserver: request is too large"},
		{"a value of 8 MiB", "Put", putOf(8 << 20), anyOf{codes.ResourceExhausted}, "larger than max"},
		{"a truncated message", "Put", putOf(100)[:50], anyOf{codes.Internal}, ""},
		{"an endless varint", "Range", slices.Repeat([]byte{0xff}, 64), anyOf{codes.Internal}, ""},
		{"an empty message", "Put", []byte{}, anyOf{codes.InvalidArgument}, "key is not provided"},
		{"an unknown method", "Nothing", []byte{}, anyOf{codes.Unimplemented}, ""},
		{"100 nested Txns", "Txn", nestedTxn(100), anyOf{codes.OK}, ""},
		{"200 nested Txns", "Txn", nestedTxn(200), anyOf{codes.InvalidArgument}, "too many operations"},
		{"10,000 nested Txns", "Txn", nestedTxn(10_000), anyOf{codes.InvalidArgument, codes.Internal}, ""},
	} {
		got := status.Convert(client.ActiveConnection().Invoke(ctx, "/etcdserverpb.KV/"+c.method,
			c.message, nil, grpc.ForceCodec(verbatim{})))
		Expect(slices.Contains(c.codes, got.Code()) && strings.Contains(got.Message(), c.text),
			"%s: %v, not %v %q", c.name, got, c.codes, c.text)
		kept := Must(client.Get(ctx, "limits")).Kvs
		Expect(len(kept) == 1 && len(kept[0].Value) == 1<<20, "%s changed the key", c.name)
	}
}
