// Creates fresh keys through etcd's own Go client, while the same connection cancels streams as fast as it can:
// cancellations ENDPOINT TRANSACTIONS. Prints the counts as JSON.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/clientv3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const goroutines = 8

type counts struct {
	Created     int64 `json:"created"`
	Unavailable int64 `json:"unavailable"`
	// The comparison has failed, although nobody else writes the key: the transaction ran twice.
	Repeated int64 `json:"repeated"`
	// The key of a successful transaction is missing, or was written more than once.
	Wrong    int64 `json:"wrong"`
	Canceled int64 `json:"canceled"`
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	total, err := strconv.ParseInt(os.Args[2], 10, 64)
	check(err)
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{os.Args[1]}})
	check(err)
	ctx := context.Background()
	lease, err := client.Grant(ctx, 3600)
	check(err)

	var result counts
	var next int64
	var created sync.Map
	var running sync.WaitGroup
	for i := 0; i < goroutines; i++ {
		running.Add(2)
		go func() {
			defer running.Done()
			for atomic.LoadInt64(&next) < total {
				// Each call opens a stream, and cancels it after the first response.
				if _, err := client.KeepAliveOnce(ctx, lease.ID); err == nil {
					atomic.AddInt64(&result.Canceled, 1)
				}
			}
		}()
		go func() {
			defer running.Done()
			for number := atomic.AddInt64(&next, 1); number <= total; number = atomic.AddInt64(&next, 1) {
				key := fmt.Sprint("fresh/", number)
				absent := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
				response, err := client.Txn(ctx).If(absent).Then(clientv3.OpPut(key, "")).Commit()
				switch {
				case status.Code(err) == codes.Unavailable:
					atomic.AddInt64(&result.Unavailable, 1)
				case err != nil:
					log.Fatal(err)
				case response.Succeeded:
					atomic.AddInt64(&result.Created, 1)
					created.Store(key, true)
				default:
					atomic.AddInt64(&result.Repeated, 1)
				}
			}
		}()
	}
	running.Wait()

	stored, err := client.Get(ctx, "fresh/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	check(err)
	result.Wrong = result.Created
	for _, kv := range stored.Kvs {
		if _, isCreated := created.Load(string(kv.Key)); isCreated && kv.Version == 1 {
			result.Wrong--
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(result))
}
