// A counter for lab/applications, whose client discovers the members with AutoSync. Usage: counter SECONDS
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"go.etcd.io/etcd/clientv3"
)

func untilAnswered(call func(context.Context) error) {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		err := call(ctx)
		cancel()
		if err == nil {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func main() {
	duration, err := time.ParseDuration(os.Args[1] + "s")
	if err != nil {
		log.Fatal(err)
	}
	given := os.Getenv("ETCDCTL_ENDPOINTS")
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(given, ",")[:1], AutoSyncInterval: time.Second})
	if err != nil {
		log.Fatal(err)
	}
	untilAnswered(client.Sync)
	// Status opens a connection of its own, with an unusual header.
	untilAnswered(func(ctx context.Context) error {
		_, err := client.Status(ctx, client.Endpoints()[0])
		return err
	})
	var events clientv3.WatchChan
	untilAnswered(func(ctx context.Context) error {
		before, err := client.Get(ctx, "counter")
		if err == nil {
			events = client.Watch(context.Background(), "counter", clientv3.WithRev(before.Header.Revision+1))
		}
		return err
	})

	// The key's version is the counter, so a transaction that is sent again has no effect.
	var count, stored int64
	for end := time.Now().Add(duration); time.Now().Before(end); count++ {
		untilAnswered(func(ctx context.Context) error {
			isNext := clientv3.Compare(clientv3.Version("counter"), "=", count)
			_, err := client.Txn(ctx).If(isNext).Then(clientv3.OpPut("counter", "")).Commit()
			return err
		})
		if found := strings.Join(client.Endpoints(), ","); found != given {
			log.Fatalf("discovered %s instead of %s", found, given)
		}
		time.Sleep(50 * time.Millisecond)
	}
	for stored < count {
		response, isOpen := <-events
		if !isOpen || response.Err() != nil {
			log.Fatal("the watch has ended: ", response.Err())
		}
		for _, event := range response.Events {
			if stored++; event.Kv.Version != stored {
				log.Fatalf("the watch gave version %d instead of %d", event.Kv.Version, stored)
			}
		}
	}
	fmt.Printf("counted %d, stored %d\n", count, stored)
}
