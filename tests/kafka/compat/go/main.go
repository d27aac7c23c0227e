// A client for clients.py, with franz-go.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func produce(seeds kgo.Opt, topic, compression string) {
	client, err := kgo.NewClient(seeds, kgo.DefaultProduceTopic(topic),
		kgo.ProducerBatchCompression(codecs[compression]))
	check(err)
	defer client.Close()
	var records []*kgo.Record
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		key, value, _ := strings.Cut(input.Text(), ":")
		records = append(records, kgo.KeyStringRecord(key, value))
	}
	check(client.ProduceSync(context.Background(), records...).FirstErr())
}

func consume(seeds kgo.Opt, topic string) {
	client, err := kgo.NewClient(seeds, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(), kgo.HeartbeatInterval(300*time.Millisecond))
	check(err)
	defer client.Close()
	running, stop := context.WithCancel(context.Background())
	go func() {
		bufio.NewScanner(os.Stdin).Scan()
		stop()
	}()
	for {
		fetches := client.PollFetches(running)
		if running.Err() != nil {
			return
		}
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { fmt.Println(r.Partition, r.Offset, string(r.Value)) })
		check(client.CommitUncommittedOffsets(context.Background()))
	}
}

func main() {
	seeds := kgo.SeedBrokers(strings.Split(os.Args[2], ",")...)
	if os.Args[1] == "produce" {
		produce(seeds, os.Args[3], os.Args[4])
	} else {
		consume(seeds, os.Args[3])
	}
}
