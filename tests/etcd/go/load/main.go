// The load generator of bench/etcd.py: load [FLAG...] put|range|stall|delay|fanout|list|resume.
// It prints one line of JSON.
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"flag"
	"io"
	mathrand "math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	. "quorate.test/etcd/connect"
)

var (
	connections = flag.Int("connections", 100, "spread over the endpoints")
	streams     = flag.Int("streams", 1, "calls in flight on each connection")
	seconds     = flag.Float64("seconds", 0, "how long; without this and -count, until the input ends")
	count       = flag.Int64("count", 0, "how many requests")
	keys        = flag.Int64("keys", 10000, "distinct keys")
	valueBytes  = flag.Int("value", 256, "bytes of a value")
	perSecond   = flag.Float64("rate", 0, "at most so many requests a second")
)

type figures map[string]float64

func percentiles(times []time.Duration) figures {
	Expect(len(times) > 0, "no request succeeded")
	slices.Sort(times)
	return figures{"p50_ms": times[len(times)/2].Seconds() * 1e3, "p99_ms": times[len(times)*99/100].Seconds() * 1e3}
}

type run struct {
	path           string
	request        []byte // with a key of "load/" and 8 bytes to fill in
	began          time.Time
	issued, failed atomic.Int64
	stop           atomic.Bool
}

// drive keeps the streams of one connection busy, and returns the times of the successful calls.
func (r *run) drive(c *connection) (times []time.Duration) {
	body := slices.Clone(r.request)
	key := body[bytes.Index(body, []byte("load/"))+5:]
	random := mathrand.NewChaCha8([32]byte([]byte(rand.Text() + "......")))
	started := map[uint32]time.Time{}
	for {
		for len(started) < *streams && c.window >= len(body) && !r.stop.Load() {
			n := r.issued.Add(1)
			if n == *count {
				r.stop.Store(true)
			}
			if *perSecond > 0 {
				time.Sleep(time.Until(r.began.Add(time.Duration(float64(n) / *perSecond * 1e9))))
			}
			binary.BigEndian.PutUint64(key, uint64(n*1_000_003%*keys)) // each key in turn, scattered
			if len(body) > 1024 {                                      // large values must not compress
				Must(random.Read(body[len(body)-*valueBytes:]))
			}
			started[c.send(r.path, body, true)] = time.Now()
		}
		if len(started) == 0 && r.stop.Load() {
			return times
		}
		frame, ended := c.receive()
		if at, open := started[frame.Header().StreamID]; ended && open {
			delete(started, frame.Header().StreamID)
			if c.status == "0" {
				times = append(times, time.Since(at))
			} else {
				r.failed.Add(1)
			}
		}
	}
}

func calls(method string, request proto.Message) figures {
	r := &run{path: "/etcdserverpb.KV/" + method, request: framed(Must(proto.Marshal(request)))}
	open := dialAll()
	r.began = time.Now()
	if *seconds > 0 {
		time.AfterFunc(time.Duration(*seconds*1e9), func() { r.stop.Store(true) })
	} else if *count == 0 {
		go func() {
			Must(io.ReadAll(os.Stdin))
			r.stop.Store(true)
		}()
	}
	var running sync.WaitGroup
	each := make([][]time.Duration, len(open))
	for i, c := range open {
		running.Go(func() { each[i] = r.drive(c) })
	}
	running.Wait()
	took, times := time.Since(r.began).Seconds(), slices.Concat(each...)
	result := percentiles(times)
	result["requests"], result["failed"] = float64(len(times)), float64(r.failed.Load())
	result["rate"] = float64(len(times)) / took
	return result
}

func dialAll() (open []*connection) {
	endpoints := Endpoints()
	for i := range *connections {
		open = append(open, dial(endpoints[i%len(endpoints)]))
	}
	return open
}

func main() {
	flag.Parse()
	runtime.GOMAXPROCS(1)
	key := []byte("load/........")
	mode := map[string]func() figures{
		"put":   func() figures { return calls("Put", &pb.PutRequest{Key: key, Value: make([]byte, *valueBytes)}) },
		"range": func() figures { return calls("Range", &pb.RangeRequest{Key: key}) },
		"stall": stall, "delay": delay, "fanout": fanout, "list": list, "resume": resume,
	}[flag.Arg(0)]
	Expect(mode != nil, "name a mode")
	Check(json.NewEncoder(os.Stdout).Encode(mode()))
}
