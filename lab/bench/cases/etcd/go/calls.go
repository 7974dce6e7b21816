package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"sync"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const (
	listedKeys   = 100
	batchKeys    = 10
	leaseSeconds = 60
	// In the mixed load, every fifth call is a write.
	callsPerWrite = 5
)

// A kind prepares what one client needs, and returns a function that makes the call and checks the answer.
type kind func(client *clientv3.Client, key string) func()

var kinds = map[string]kind{
	"put": func(client *clientv3.Client, key string) func() {
		return func() { put(client, key) }
	},
	"put-previous": func(client *clientv3.Client, key string) func() {
		put(client, key)
		return func() { expect(string(must(client.Put(ctx, key, value, clientv3.WithPrevKV())).PrevKv.Value) == value) }
	},
	"put-leased": func(client *clientv3.Client, key string) func() {
		lease := clientv3.WithLease(grant(client))
		return func() { must(client.Put(ctx, key, value, lease)) }
	},
	"put-delete": func(client *clientv3.Client, key string) func() {
		return func() {
			put(client, key)
			expect(must(client.Delete(ctx, key)).Deleted == 1)
		}
	},
	"batch-delete": func(client *clientv3.Client, key string) func() {
		return func() {
			putMany(client, key+"/", batchKeys)
			expect(must(client.Delete(ctx, key+"/", clientv3.WithPrefix())).Deleted == batchKeys)
		}
	},
	"batch": func(client *clientv3.Client, key string) func() {
		return func() { putMany(client, key+"/", batchKeys) }
	},
	"txn": func(client *clientv3.Client, key string) func() {
		revision := put(client, key)
		return func() {
			unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
			response := must(client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit())
			expect(response.Succeeded)
			revision = response.Header.Revision
		}
	},
	"range":        read(),
	"serializable": read(clientv3.WithSerializable()),
	"range-past": func(client *clientv3.Client, key string) func() {
		past := clientv3.WithRev(put(client, key))
		must(client.Delete(ctx, key))
		return func() { expect(string(must(client.Get(ctx, key, past)).Kvs[0].Value) == value) }
	},
	"list":      list(),
	"list-keys": list(clientv3.WithKeysOnly()),
	"count":     list(clientv3.WithCountOnly()),
	"mixed": func(client *clientv3.Client, key string) func() {
		get := read()(client, key)
		return func() {
			if rand.Intn(callsPerWrite) == 0 {
				put(client, key)
			} else {
				get()
			}
		}
	},
	"grant-revoke": func(client *clientv3.Client, _ string) func() {
		return func() { must(client.Revoke(ctx, grant(client))) }
	},
	"keep-alive": func(client *clientv3.Client, _ string) func() {
		lease := grant(client)
		return func() { expect(must(client.KeepAliveOnce(ctx, lease)).TTL == leaseSeconds) }
	},
	"time-to-live": func(client *clientv3.Client, _ string) func() {
		lease := grant(client)
		return func() { expect(must(client.TimeToLive(ctx, lease)).TTL > 0) }
	},
	"mutex": func(client *clientv3.Client, _ string) func() {
		mutex := concurrency.NewMutex(must(concurrency.NewSession(client)), "mutex")
		return func() {
			check(mutex.Lock(ctx))
			check(mutex.Unlock(ctx))
		}
	},
	// A new watcher, until it has the event of an earlier write.
	"watch-past": func(client *clientv3.Client, key string) func() {
		from := clientv3.WithRev(put(client, key))
		return func() {
			watching, cancel := context.WithCancel(ctx)
			defer cancel()
			expect(len((<-client.Watch(watching, key, from)).Events) == 1)
		}
	},
	"members": func(client *clientv3.Client, _ string) func() {
		return func() { expect(len(must(client.MemberList(ctx)).Members) > 0) }
	},
}

func must[T any](response T, err error) T {
	check(err)
	return response
}

func expect(isRight bool) {
	if !isRight {
		log.Panic("the answer is wrong")
	}
}

func put(client *clientv3.Client, key string) int64 {
	return must(client.Put(ctx, key, value)).Header.Revision
}

func putMany(client *clientv3.Client, prefix string, count int) {
	puts := make([]clientv3.Op, count)
	for i := range puts {
		puts[i] = clientv3.OpPut(fmt.Sprint(prefix, i), value)
	}
	must(client.Txn(ctx).Then(puts...).Commit())
}

func grant(client *clientv3.Client) clientv3.LeaseID {
	return must(client.Grant(ctx, leaseSeconds)).ID
}

// awaitWrites returns when each server has applied all earlier writes, because the client calls the servers in turn.
func awaitWrites(client *clientv3.Client) {
	for range client.Endpoints() {
		must(client.Get(ctx, "any"))
	}
}

func read(options ...clientv3.OpOption) kind {
	return func(client *clientv3.Client, key string) func() {
		put(client, key)
		awaitWrites(client)
		return func() { expect(string(must(client.Get(ctx, key, options...)).Kvs[0].Value) == value) }
	}
}

func list(options ...clientv3.OpOption) kind {
	var filled sync.Once
	options = append(options, clientv3.WithPrefix())
	return func(client *clientv3.Client, _ string) func() {
		filled.Do(func() { putMany(client, "listed/", listedKeys) })
		return func() { expect(must(client.Get(ctx, "listed/", options...)).Count == listedKeys) }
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
