// Short, heavy uses of one server. Each checks its own results, and exits with 1 after a violation.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/etcdserver/etcdserverpb"
)

const (
	goroutines         = 8
	watchers           = 16
	keysPerTransaction = 125
)

// persist repeats an idempotent call until it succeeds.
func persist[T any](call func(context.Context) (T, error)) T {
	for ; ; time.Sleep(10 * pause) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*timeout)
		result, err := call(ctx)
		cancel()
		if err == nil {
			return result
		}
	}
}

func do(client *clientv3.Client, operation clientv3.Op) clientv3.OpResponse {
	return persist(func(ctx context.Context) (clientv3.OpResponse, error) { return client.Do(ctx, operation) })
}

func inParallel(count int64, action func(int64)) {
	var running sync.WaitGroup
	for number := int64(0); number < count; number++ {
		running.Add(1)
		go func(number int64) { defer running.Done(); action(number) }(number)
	}
	running.Wait()
}

// cancellations creates fresh keys, while the same connection cancels streams as fast as it can.
func cancellations(slot []int, prefix string, total int64) {
	client := connect(slot)
	lease := persist(func(ctx context.Context) (*clientv3.LeaseGrantResponse, error) { return client.Grant(ctx, 3600) })
	var next, succeeded, canceled, failed atomic.Int64
	var created sync.Map
	ctx := context.Background()
	go inParallel(goroutines, func(int64) {
		for succeeded.Load() < total {
			// Each call opens a stream, and cancels it after the first response.
			if _, err := client.KeepAliveOnce(ctx, lease.ID); err == nil {
				canceled.Add(1)
			} else {
				time.Sleep(pause)
			}
		}
	})
	inParallel(4*goroutines, func(int64) {
		for succeeded.Load() < total {
			// These cancellations do not wait for a response, so they reach a high rate on a slow machine too.
			for i := 0; i < 4; i++ {
				brief, cancel := context.WithCancel(ctx)
				if _, err := etcdserverpb.NewWatchClient(client.ActiveConnection()).Watch(brief); err == nil {
					time.Sleep(time.Millisecond)
					canceled.Add(1)
				}
				cancel()
			}
			key := fmt.Sprint(prefix, next.Add(1))
			absent := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
			response, err := client.Txn(ctx).If(absent).Then(clientv3.OpPut(key, "")).Commit()
			if err != nil {
				failed.Add(1)
				time.Sleep(10 * pause)
			} else if response.Succeeded {
				created.Store(key, true)
				succeeded.Add(1)
			} else {
				log.Fatalf("a transaction ran twice: it found %s, which nobody else writes", key)
			}
		}
	})
	for _, kv := range do(client, clientv3.OpGet(prefix, clientv3.WithPrefix())).Get().Kvs {
		if kv.Version == 1 {
			created.Delete(string(kv.Key))
		}
	}
	created.Range(func(key, _ any) bool {
		log.Fatalf("%s is missing, or was written more than once", key)
		return false
	})
	do(client, clientv3.OpDelete(prefix, clientv3.WithPrefix()))
	emit(record{"created": succeeded.Load(), "failed": failed.Load(), "canceled": canceled.Load()})
}

// deletion deletes many keys in one revision, under watchers of different ranges that ask for the previous values.
func deletion(slot []int, prefix string, total int64) {
	client := connect(slot)
	keyAt := func(at int64) string { return fmt.Sprintf("%s%06d", prefix, at) }
	inParallel(goroutines, func(number int64) {
		for first := number * keysPerTransaction; first < total; first += goroutines * keysPerTransaction {
			var puts []clientv3.Op
			for at := first; at < first+keysPerTransaction && at < total; at++ {
				puts = append(puts, clientv3.OpPut(keyAt(at), keyAt(at)))
			}
			do(client, clientv3.OpTxn(nil, puts, nil))
		}
	})
	filled := do(client, clientv3.OpGet(prefix)).Get().Header.Revision
	var channels []clientv3.WatchChan
	for first := int64(0); first < watchers; first++ {
		channels = append(channels, connect(slot).Watch(context.Background(), keyAt(first), clientv3.WithRange(keyAt(total)),
			clientv3.WithRev(filled+1), clientv3.WithPrevKV(), clientv3.WithFilterPut()))
	}
	do(client, clientv3.OpDelete(prefix, clientv3.WithPrefix()))
	var events, compacted atomic.Int64
	inParallel(watchers, func(first int64) {
		response := <-channels[first]
		if response.CompactRevision != 0 {
			compacted.Add(1)
			return
		}
		if int64(len(response.Events)) < total-first {
			log.Fatalf("a watcher got %d of %d events of a revision: %v", len(response.Events), total-first, response.Err())
		}
		for at, event := range response.Events[:total-first] {
			key := keyAt(first + int64(at))
			if string(event.Kv.Key) != key || event.PrevKv == nil || string(event.PrevKv.Value) != key {
				log.Fatalf("a watcher got %v instead of the deletion of %s", event, key)
			}
		}
		events.Add(total - first)
	})
	emit(record{"deletionEvents": events.Load(), "deletionsCompacted": compacted.Load()})
}
