// go-redis: see ../run.py for what each program does.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// Only a hang takes this long.
const watchdog = 2 * time.Minute

func connect() redis.UniversalClient {
	var addresses []string
	for _, port := range strings.Split(os.Getenv("PORTS"), ",") {
		addresses = append(addresses, "127.0.0.1:"+port)
	}
	if os.Getenv("MODE") == "cluster" {
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, ReadTimeout: watchdog})
	}
	if os.Getenv("MODE") == "sentinel" {
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: addresses, ReadTimeout: watchdog})
	}
	return redis.NewClient(&redis.Options{Addr: addresses[0], ReadTimeout: watchdog})
}

func main() {
	ctx := context.Background()
	client := connect()
	_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := 0; i < 100; i++ {
			p.Set(ctx, fmt.Sprintf("{p}%d", i), i, 0)
		}
		return nil
	})
	if err != nil {
		log.Fatal("a pipeline: ", err)
	}
	sums, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.IncrBy(ctx, "{t}a", 2)
		p.IncrBy(ctx, "{t}a", 3)
		p.Get(ctx, "{t}a")
		return nil
	})
	if err != nil || sums[2].(*redis.StringCmd).Val() != "5" {
		log.Fatal("a transaction: ", err)
	}
	heard := client.Subscribe(ctx, "news").Channel()
	hear := func(text string) {
		end := time.After(watchdog)
		for {
			client.Publish(ctx, "news", text)
			select {
			case message := <-heard:
				if message.Payload == text {
					return
				}
			case <-time.After(50 * time.Millisecond):
			case <-end:
				log.Fatal("no message ", text)
			}
		}
	}
	hear("before")
	fmt.Println("ready")

	var back atomic.Bool
	go func() {
		bufio.NewReader(os.Stdin).ReadString('\n')
		back.Store(true)
	}()
	done, failed := 0, 0
	for left := 20; left > 0; time.Sleep(5 * time.Millisecond) {
		if client.Incr(ctx, "counter").Err() != nil {
			failed++
			continue
		}
		done++
		if back.Load() {
			left--
		}
	}
	hear("after")
	fmt.Println("ok", done, failed)
}
