// Clients that read, write, lock and watch for the whole run.
//
// Calls and events go to stdout as JSON lines, and the progress of the watchers goes to stderr.
// SIGINT stops the writers; the watchers run until the process is killed.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"net"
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
	prefix       = "etcd/"
	counterKey   = prefix + "counter"
	markerKey    = prefix + "marker"
	timeout      = 3 * time.Second
	pause        = 40 * time.Millisecond
	leaseSeconds = 4
	// The keys change at this interval, which bounds the search for a linearization.
	keyLifetime = 15 * time.Second
)

var started = time.Now()

// perform records one operation in the format of lab/kit/linearizability.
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
		log.Print("incremented")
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

// slowReader sometimes stops reading from its socket, and sometimes closes it.
type slowReader struct{ net.Conn }

func (connection slowReader) Read(buffer []byte) (int, error) {
	if choice := rand.Intn(300); choice == 0 {
		connection.Close()
	} else if choice < 4 {
		time.Sleep(time.Duration(choice) * time.Second)
	}
	return connection.Conn.Read(buffer)
}

func dialSlowReader(ctx context.Context, endpoint string) (net.Conn, error) {
	connection, err := dial(ctx, endpoint)
	return slowReader{connection}, err
}

// watch leaves reconnecting to the client library. It resumes only after "no leader", a compaction or a change of tokens.
func watch(ctx context.Context, watcher int, slots []int, dialer grpc.DialOption, next int64) {
	noteStream := func(ctx context.Context, description *grpc.StreamDesc, connection *grpc.ClientConn,
		method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		log.Printf("watcher %d opens a stream", watcher)
		return open(ctx, description, connection, method, options...)
	}
	client := connect(slots, dialer, grpc.WithChainStreamInterceptor(noteStream))
	for ; ; time.Sleep(10 * pause) {
		token := current.Load().Token
		for response := range client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(next),
			clientv3.WithPrevKV(), clientv3.WithProgressNotify()) {
			if err := response.Err(); err == rpctypes.ErrCompacted {
				emit(record{"kind": "gap", "watcher": watcher, "from": next, "to": response.CompactRevision})
				next = response.CompactRevision + 1
			} else if err != nil && err != rpctypes.ErrNoLeader && token == current.Load().Token {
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

func steady(seed int64) {
	rand.Seed(seed)
	running, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	slots := []int{0, 1, 2}
	first := do(connect(slots), clientv3.OpPut("start", "")).Put().Header.Revision
	var writers sync.WaitGroup
	// Client N uses only slot N. The last client uses all slots, and its watcher requires a leader and reads slowly.
	for id := 0; id <= len(slots); id++ {
		own, ctx, dialer := slots, clientv3.WithRequireLeader(context.Background()), dialSlowReader
		if id < len(slots) {
			own, ctx, dialer = slots[id:id+1], context.Background(), dial
		}
		name, client, random := fmt.Sprint("client", id), connect(own), rand.New(rand.NewSource(seed+int64(id)))
		go watch(ctx, id, own, grpc.WithContextDialer(dialer), first)
		writers.Add(2)
		go func() { defer writers.Done(); readAndWrite(running, name, client, random) }()
		go func() { defer writers.Done(); count(running, client) }()
	}
	writers.Wait()
	log.Print("the writers have stopped")
	select {}
}
