// One measurement through etcd's own Go client: load [flags] ENDPOINTS put|range|txn|watch|mixed CLIENTS SECONDS.
// Prints an empty line after the warm-up, and then the result as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/pkg/transport"
)

const (
	// Clients share connections, as the goroutines of an application do.
	connectionsMax = 16
	keysWithFile   = 500
	keysPerClient  = 32
	warmUp         = time.Second
	writeInterval  = 10 * time.Millisecond
	// In the mixed load, every fifth call is a write, and each watcher receives all of them.
	callsPerWrite = 5
	mixedWatchers = 3
)

var (
	ctx   = context.Background()
	value = strings.Repeat("x", 300)
	file  = flag.String("value", "", "a file whose bytes are the value; the clients then take turns on up to 500 keys")
	ca    = flag.String("ca", "", "turns on TLS")
	cert  = flag.String("cert", "", "the certificate with which the clients log in")
	key   = flag.String("key", "", "the key of that certificate")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect returns a client that sends its calls to the endpoints in turn.
func connect(endpoints string) *clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(endpoints, ",")}
	if *ca != "" {
		var err error
		config.TLS, err = transport.TLSInfo{TrustedCAFile: *ca, CertFile: *cert, KeyFile: *key}.ClientConfig()
		check(err)
	}
	client, err := clientv3.New(config)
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
	write := func() { put(client, key) }
	read := func() {
		response, err := client.Get(ctx, key)
		check(err)
		if string(response.Kvs[0].Value) != value {
			log.Fatal("a read gave another value")
		}
	}
	return map[string]func(){
		"put":   write,
		"range": read,
		"mixed": func() {
			if rand.Intn(callsPerWrite) == 0 {
				write()
			} else {
				read()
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

// watchAll receives the changes of all keys.
func watchAll(client *clientv3.Client) {
	for response := range client.Watch(ctx, "key/", clientv3.WithPrefix()) {
		if response.CompactRevision == 0 {
			check(response.Err())
		}
	}
}

// measure repeats the steps concurrently, and returns the sorted latencies after the warm-up.
func measure(steps []func(), pause, duration time.Duration) []float64 {
	from := time.Now().Add(warmUp)
	time.AfterFunc(warmUp, func() { fmt.Println() })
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

func min(one, other int) int {
	if one < other {
		return one
	}
	return other
}

func main() {
	flag.Parse()
	endpoint, operation := flag.Arg(0), flag.Arg(1)
	clients, err := strconv.Atoi(flag.Arg(2))
	check(err)
	duration, err := time.ParseDuration(flag.Arg(3) + "s")
	check(err)
	keys := clients
	if *file != "" {
		bytes, err := os.ReadFile(*file)
		check(err)
		value, keys = string(bytes), min(keysWithFile, keysPerClient*clients)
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
		steps = make([]func(), clients)
		var prepared sync.WaitGroup
		prepared.Add(clients)
		for i := range steps {
			go func(i int) {
				var calls []func()
				for key := i; key < keys; key += clients {
					calls = append(calls, call(operation, connections[i%len(connections)], fmt.Sprint("key/", key)))
				}
				steps[i] = inTurn(calls)
				prepared.Done()
			}(i)
		}
		prepared.Wait()
	}
	for i := 0; operation == "mixed" && i < mixedWatchers; i++ {
		go watchAll(connect(endpoint))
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
