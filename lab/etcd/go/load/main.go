// One measurement through etcd's own Go client: load ENDPOINT put|range|txn|watch CLIENTS SECONDS [FILE].
// With a file, its bytes are the value, and the clients take turns on 500 keys. Prints the result as JSON.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	// Clients share connections, as the goroutines of an application do.
	connectionsMax = 16
	keysWithFile   = 500
	warmUp         = time.Second
	writeInterval  = 10 * time.Millisecond
)

var (
	ctx   = context.Background()
	value = strings.Repeat("x", 300)
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(endpoint string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
	check(err)
	return client
}

func put(client *clientv3.Client, key string) int64 {
	response, err := client.Put(ctx, key, value)
	check(err)
	return response.Header.Revision
}

// call returns a function that makes one call on the client's own key, and checks the answer.
func call(operation string, client *clientv3.Client, key string) func() {
	var revision int64
	if operation != "put" {
		revision = put(client, key)
	}
	return map[string]func(){
		"put": func() { put(client, key) },
		"range": func() {
			response, err := client.Get(ctx, key)
			check(err)
			if string(response.Kvs[0].Value) != value {
				log.Fatal("a read gave another value")
			}
		},
		"txn": func() {
			unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
			response, err := client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit()
			check(err)
			if !response.Succeeded {
				log.Fatal("a comparison has failed")
			}
			revision = response.Header.Revision
		},
	}[operation]
}

// inTurn returns a function that makes the next of these calls.
func inTurn(calls []func()) func() {
	next := 0
	return func() {
		calls[next%len(calls)]()
		next++
	}
}

// delivery returns a function that writes a key, and waits until every watcher has the event.
func delivery(writer *clientv3.Client, connections []*clientv3.Client, watchers int) func() {
	var pending sync.WaitGroup
	for i := 0; i < watchers; i++ {
		responses := connections[i%len(connections)].Watch(ctx, "watched", clientv3.WithCreatedNotify())
		<-responses
		go func() {
			for response := range responses {
				check(response.Err())
				pending.Add(-len(response.Events))
			}
		}()
	}
	return func() {
		pending.Add(watchers)
		put(writer, "watched")
		pending.Wait()
	}
}

// measure repeats the steps concurrently, and returns the sorted latencies after the warm-up.
func measure(steps []func(), pause, duration time.Duration) []float64 {
	from := time.Now().Add(warmUp)
	results := make(chan []float64)
	for _, step := range steps {
		go func(step func()) {
			var own []float64
			for began := time.Now(); began.Sub(from) < duration; began = time.Now() {
				step()
				if began.After(from) {
					own = append(own, time.Since(began).Seconds()*1000)
				}
				time.Sleep(pause)
			}
			results <- own
		}(step)
	}
	var all []float64
	for range steps {
		all = append(all, <-results...)
	}
	sort.Float64s(all)
	return all
}

func main() {
	endpoint, operation := os.Args[1], os.Args[2]
	clients, err := strconv.Atoi(os.Args[3])
	check(err)
	duration, err := time.ParseDuration(os.Args[4] + "s")
	check(err)
	keys := clients
	if len(os.Args) > 5 {
		bytes, err := os.ReadFile(os.Args[5])
		check(err)
		value, keys = string(bytes), keysWithFile
	}
	var connections []*clientv3.Client
	for len(connections) < clients && len(connections) < connectionsMax {
		connections = append(connections, connect(endpoint))
	}
	var steps []func()
	var pause time.Duration
	if operation == "watch" {
		steps, pause = append(steps, delivery(connect(endpoint), connections, clients)), writeInterval
	} else {
		for i := 0; i < clients; i++ {
			var calls []func()
			for key := i; key < keys; key += clients {
				calls = append(calls, call(operation, connections[i%len(connections)], fmt.Sprint("key/", key)))
			}
			steps = append(steps, inTurn(calls))
		}
	}
	latencies := measure(steps, pause, duration)
	if keys > clients {
		// etcd never discards old versions by itself, and would reach its quota.
		_, err = connections[0].Compact(ctx, put(connections[0], "key/0"), clientv3.WithCompactPhysical())
		check(err)
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"perSecond": float64(len(latencies)) / duration.Seconds(),
		"p50Ms":     latencies[len(latencies)/2],
		"p99Ms":     latencies[len(latencies)*99/100],
	}))
}
