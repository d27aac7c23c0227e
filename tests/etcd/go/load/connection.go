package main

// A gRPC client of a few lines. grpc-go needs as much CPU for a call as the servers do, and the
// load generator shares their cores.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"net"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	. "quorate.test/etcd/connect"
)

const initialWindow, frameBytes, largeWindow = 65535, 16384, 1 << 30

type connection struct {
	*http2.Framer
	in       *bufio.Reader
	out      *bufio.Writer
	block    bytes.Buffer
	encoder  *hpack.Encoder
	decoder  *hpack.Decoder
	status   string // grpc-status of the last header block
	nextID   uint32
	window   int // what the server lets this connection send; a message must fit a stream's window
	received int
}

func dial(endpoint string) *connection {
	socket := Must(net.Dial("tcp", strings.TrimPrefix(endpoint, "http://")))
	c := &connection{in: bufio.NewReaderSize(socket, 1<<15), out: bufio.NewWriterSize(socket, 1<<15),
		nextID: 1, window: initialWindow}
	c.Framer = http2.NewFramer(c.out, c.in)
	c.SetReuseFrames()
	c.encoder = hpack.NewEncoder(&c.block)
	c.decoder = hpack.NewDecoder(4096, func(field hpack.HeaderField) {
		if field.Name == "grpc-status" {
			c.status = field.Value
		}
	})
	Must(c.out.WriteString(http2.ClientPreface))
	Check(c.WriteSettings())
	Check(c.WriteWindowUpdate(0, largeWindow))
	return c
}

// framed puts gRPC's length prefix before a message.
func framed(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

// send starts a call, and returns its stream id.
func (c *connection) send(path string, body []byte, last bool) uint32 {
	id := c.nextID
	c.nextID += 2
	c.block.Reset()
	for _, field := range [...][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", path},
		{":authority", "127.0.0.1"}, {"content-type", "application/grpc"}, {"te", "trailers"}} {
		Check(c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}))
	}
	Check(c.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: c.block.Bytes(), EndHeaders: true}))
	c.window -= len(body)
	for ; len(body) > frameBytes; body = body[frameBytes:] {
		Check(c.WriteData(id, false, body[:frameBytes]))
	}
	Check(c.WriteData(id, last, body))
	return id
}

// receive handles one frame, and returns it with whether it ends a call.
func (c *connection) receive() (frame http2.Frame, ended bool) {
	if c.in.Buffered() == 0 {
		Check(c.out.Flush())
	}
	frame = Must(c.ReadFrame())
	switch f := frame.(type) {
	case *http2.HeadersFrame:
		c.status = ""
		Must(c.decoder.Write(f.HeaderBlockFragment()))
		Check(c.decoder.Close())
		ended = f.StreamEnded()
	case *http2.DataFrame:
		if c.received += int(f.Length); c.received > largeWindow/2 {
			Check(c.WriteWindowUpdate(0, uint32(c.received)))
			c.received = 0
		}
	case *http2.WindowUpdateFrame:
		if f.StreamID == 0 {
			c.window += int(f.Increment)
		}
	case *http2.SettingsFrame:
		if !f.IsAck() {
			Check(c.WriteSettingsAck())
		}
	case *http2.PingFrame:
		Check(c.WritePing(true, f.Data))
	case *http2.RSTStreamFrame:
		c.status, ended = "reset", true
	case *http2.GoAwayFrame:
		Expect(false, "the server closes the connection: %v %s", f.ErrCode, f.DebugData())
	}
	return frame, ended
}
