// The clients of monkey.ts. Usage: monkey SEED ENDPOINT...
//
// Calls and events go to stdout as JSON lines, and the progress of the watchers goes to stderr.
// SIGINT stops the writers; the watchers run until the process is killed.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

const (
	prefix       = "monkey/"
	counterKey   = prefix + "counter"
	markerKey    = prefix + "marker"
	timeout      = 3 * time.Second
	pause        = 20 * time.Millisecond
	leaseSeconds = 4
	// The keys change at this interval, which bounds the search for a linearization.
	keyLifetime = 15 * time.Second
)

type record map[string]any

var (
	started = time.Now()
	output  = log.New(os.Stdout, "", 0)
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func emit(line record) {
	output.Print(string(must(json.Marshal(line))))
}

func connect(endpoints []string, options ...grpc.DialOption) *clientv3.Client {
	options = append(options, grpc.WithBackoffMaxDelay(time.Second))
	return must(clientv3.New(clientv3.Config{Endpoints: endpoints, DialOptions: options}))
}

// perform records one operation in the format of lab/linearizability.
func perform(client *clientv3.Client, line record, operation clientv3.Op) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	line["invokedAt"] = time.Since(started).Microseconds()
	response, err := client.Do(ctx, operation)
	line["returnedAt"] = time.Since(started).Microseconds()
	outcome := record{"status": "ok"}
	switch {
	case err != nil:
		outcome = record{"status": "unknown", "reason": err.Error()}
		defer time.Sleep(time.Second)
	case operation.IsPut():
		line["revision"] = response.Put().Header.Revision
	case operation.IsDelete():
		outcome["existed"] = response.Del().Deleted > 0
		if response.Del().Deleted > 0 {
			line["revision"] = response.Del().Header.Revision
		}
	case len(response.Get().Kvs) > 0:
		outcome["value"] = string(response.Get().Kvs[0].Value)
	}
	line["outcome"] = outcome
	emit(line)
}

func readAndWrite(running context.Context, name string, client *clientv3.Client, random *rand.Rand) {
	for count := 0; running.Err() == nil; count++ {
		key := fmt.Sprintf("%s%d/%d", prefix, time.Since(started)/keyLifetime, random.Intn(4))
		line := record{"client": name, "key": key, "kind": "kvGet"}
		operation := clientv3.OpGet(key)
		if choice := random.Intn(10); choice == 0 {
			line["kind"], operation = "kvDelete", clientv3.OpDelete(key)
		} else if choice < 5 {
			value := fmt.Sprintf("%s-%d", name, count)
			line["kind"], line["value"], operation = "kvPut", value, clientv3.OpPut(key, value)
		}
		perform(client, line, operation)
		time.Sleep(time.Duration(random.Int63n(int64(pause))))
	}
}

// increment does not compare the counter, so only the mutex prevents lost updates.
// The write is fenced, because the lease of a holder may expire at any time.
func increment(session *concurrency.Session) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*timeout)
	defer cancel()
	client, mutex := session.Client(), concurrency.NewMutex(session, "mutex")
	if err := mutex.Lock(ctx); err != nil {
		return err
	}
	current, err := client.Get(ctx, counterKey)
	if err != nil {
		return err
	}
	next := "1"
	if len(current.Kvs) > 0 {
		next = strconv.Itoa(must(strconv.Atoi(string(current.Kvs[0].Value))) + 1)
	}
	time.Sleep(pause)
	response, err := client.Txn(ctx).If(mutex.IsOwner()).Then(clientv3.OpPut(counterKey, next)).Commit()
	if err != nil {
		emit(record{"kind": "increment", "key": counterKey, "value": next})
		return err
	}
	if response.Succeeded {
		emit(record{"kind": "increment", "key": counterKey, "value": next, "revision": response.Header.Revision})
	}
	return mutex.Unlock(ctx)
}

// count takes a new session after every error, so that a delayed write cannot pass the fence later.
func count(running context.Context, client *clientv3.Client) {
	for ; running.Err() == nil; time.Sleep(10 * pause) {
		session, err := concurrency.NewSession(client, concurrency.WithTTL(leaseSeconds))
		if err != nil {
			continue
		}
		for running.Err() == nil && increment(session) == nil {
		}
		session.Close()
	}
}

// watch leaves reconnecting to the client library, and itself resumes only after "no leader".
func watch(ctx context.Context, watcher int, endpoints []string, next int64) {
	noteStream := func(ctx context.Context, description *grpc.StreamDesc, connection *grpc.ClientConn,
		method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		log.Printf("watcher %d opens a stream", watcher)
		return open(ctx, description, connection, method, options...)
	}
	client := connect(endpoints, grpc.WithChainStreamInterceptor(noteStream))
	for ; ; time.Sleep(10 * pause) {
		for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(next),
			clientv3.WithPrevKV(), clientv3.WithProgressNotify()) {
			if err := response.Err(); err != nil && err != rpctypes.ErrNoLeader {
				log.Fatalf("watcher %d: %v", watcher, err)
			}
			for _, event := range response.Events {
				key := string(event.Kv.Key)
				line := record{"kind": "event", "watcher": watcher, "key": key, "revision": event.Kv.ModRevision}
				if event.Type == clientv3.EventTypePut {
					line["value"] = string(event.Kv.Value)
				}
				if event.PrevKv != nil {
					line["previous"] = event.PrevKv.ModRevision
				}
				emit(line)
				if key == markerKey {
					log.Printf("watcher %d has reached %d.", watcher, event.Kv.ModRevision)
				}
				next = event.Kv.ModRevision + 1
			}
		}
	}
}

func main() {
	seed, endpoints := must(strconv.ParseInt(os.Args[1], 10, 64)), os.Args[2:]
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	first := must(connect(endpoints).Put(running, "start", "")).Header.Revision
	var writers sync.WaitGroup
	// Client N uses only server N. The last client uses all servers, and its watcher requires a leader.
	for id := 0; id <= len(endpoints); id++ {
		own, ctx := endpoints, clientv3.WithRequireLeader(context.Background())
		if id < len(endpoints) {
			own, ctx = endpoints[id:id+1], context.Background()
		}
		name, client, random := fmt.Sprint("client", id), connect(own), rand.New(rand.NewSource(seed+int64(id)))
		go watch(ctx, id, own, first)
		writers.Add(2)
		go func() { defer writers.Done(); readAndWrite(running, name, client, random) }()
		go func() { defer writers.Done(); count(running, client) }()
	}
	log.Print("the writers have started")
	writers.Wait()
	log.Print("the writers have stopped")
	select {}
}
