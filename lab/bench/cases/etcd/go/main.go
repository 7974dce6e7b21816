// One measurement through etcd's own Go client: load [flags] ENDPOINTS CALL CLIENTS SECONDS.
// Prints an empty line before the warm-up, and then the result as JSON. The calls are in calls.go.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/pkg/transport"
)

const (
	// Clients share connections, as the goroutines of an application do.
	connectionsMax = 16
	// The clients of put, range and mixed take turns on several keys.
	keysMax       = 500
	keysPerClient = 32
	warmUp        = 500 * time.Millisecond
	// Each watcher of the mixed load receives all writes.
	mixedWatchers = 3
)

var (
	ctx   = context.Background()
	value = strings.Repeat("x", 100)
	file  = flag.String("value", "", "a file whose bytes are the value")
	cold  = flag.Int("cold", 0, "measures this many calls of each client, without a warm-up")
	fill  = flag.Int("fill", 0, "first stores this many other keys")
	ca    = flag.String("ca", "", "turns on TLS")
	cert  = flag.String("cert", "", "the certificate with which the clients log in")
	key   = flag.String("key", "", "the key of that certificate")
)

// allCalls includes the calls of the warm-up.
var allCalls int64

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// connect returns a client that sends its calls to the endpoints in turn.
func connect(endpoints ...string) *clientv3.Client {
	config := clientv3.Config{Endpoints: endpoints}
	if *ca != "" {
		config.TLS = must(transport.TLSInfo{TrustedCAFile: *ca, CertFile: *cert, KeyFile: *key}.ClientConfig())
	}
	return must(clientv3.New(config))
}

// inTurn returns a function that makes the next of these calls.
func inTurn(calls []func()) func() {
	next := 0
	return func() {
		calls[next%len(calls)]()
		next++
	}
}

// prepare returns the step that each client repeats.
func prepare(call string, endpoints []string, clients int) []func() {
	connections := make([]*clientv3.Client, min(clients, connectionsMax))
	if call == "watch" {
		// A stream stays with one server. The leader is the first endpoint, so a single watcher is at a follower.
		for i := range connections {
			connections[i] = connect(endpoints[(i+1)%len(endpoints)])
		}
		return []func(){delivery(connect(endpoints...), connections, clients)}
	}
	if kinds[call] == nil {
		log.Fatalf("there is no call %q", call)
	}
	for i := range connections {
		connections[i] = connect(endpoints...)
	}
	keys := clients
	if *cold == 0 && (call == "put" || call == "range" || call == "mixed") {
		keys = min(keysMax, keysPerClient*clients)
	}
	steps := make([]func(), clients)
	var prepared sync.WaitGroup
	prepared.Add(clients)
	for i := range steps {
		go func(i int) {
			var calls []func()
			for key := i; key == i || key < keys; key += clients {
				calls = append(calls, kinds[call](connections[i%len(connections)], fmt.Sprint("key/", key)))
			}
			steps[i] = inTurn(calls)
			prepared.Done()
		}(i)
	}
	prepared.Wait()
	for i := 0; call == "mixed" && i < mixedWatchers; i++ {
		go watchAll(connect(endpoints...))
	}
	return steps
}

// measure repeats the steps concurrently. It returns the sorted latencies after the warm-up, and the time that they took.
func measure(steps []func(), duration time.Duration) ([]float64, time.Duration) {
	from := time.Now().Add(warmUp)
	isDone := func(int) bool { return time.Since(from) >= duration }
	if *cold > 0 {
		from, isDone = time.Now(), func(calls int) bool { return calls == *cold }
	}
	fmt.Println()
	results := make(chan []float64)
	for _, step := range steps {
		go func(step func()) {
			var own []float64
			for !isDone(len(own)) {
				began := time.Now()
				step()
				atomic.AddInt64(&allCalls, 1)
				if time.Now().After(from) {
					own = append(own, time.Since(began).Seconds()*1000)
				}
			}
			results <- own
		}(step)
	}
	var all []float64
	for range steps {
		all = append(all, <-results...)
	}
	sort.Float64s(all)
	return all, time.Since(from)
}

func min(one, other int) int {
	if one < other {
		return one
	}
	return other
}

func main() {
	flag.Parse()
	endpoints := strings.Split(flag.Arg(0), ",")
	client := connect(endpoints[0])
	for stored := 0; stored < *fill; stored += listedKeys {
		putMany(client, fmt.Sprint("other/", stored, "/"), listedKeys)
	}
	if *file != "" {
		value = string(must(os.ReadFile(*file)))
	}
	steps := prepare(flag.Arg(1), endpoints, must(strconv.Atoi(flag.Arg(2))))
	latencies, took := measure(steps, must(time.ParseDuration(flag.Arg(3)+"s")))
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"perSecond": float64(len(latencies)) / took.Seconds(),
		"allCalls":  float64(allCalls),
		"p50Ms":     latencies[len(latencies)/2],
		"p99Ms":     latencies[len(latencies)*99/100],
	}))
	if len(value)*len(latencies) > 8<<20 {
		// etcd never discards old versions by itself, and would reach its quota.
		must(client.Compact(ctx, put(client, "key/0"), clientv3.WithCompactPhysical()))
	}
}
