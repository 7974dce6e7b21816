package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

// contend runs the critical section once, under Go's mutex or under the lock that the parent process holds.
func contend(client *clientv3.Client, name string, locks bool) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var fence clientv3.Cmp
	if locks {
		session := must(concurrency.NewSession(client, concurrency.WithTTL(3), concurrency.WithContext(ctx)))
		defer session.Close()
		mutex := concurrency.NewMutex(session, name)
		fence = must(mutex, mutex.Lock(ctx)).IsOwner()
	} else if key := os.Getenv("ETCD_LOCK_KEY"); key != "" {
		fence = clientv3.Compare(clientv3.CreateRevision(key), ">", 0)
	} else {
		fence = clientv3.Compare(clientv3.ModRevision(name), "=", must(strconv.Atoi(os.Getenv("SURFSTORE_REVISION"))))
	}

	// The kernel detects an overlap in time, which is legal only for a holder that has lost its lease.
	file := must(os.Create(os.Args[1] + "." + name))
	defer file.Close()
	if syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		fmt.Println("overlapped")
	}
	self := strconv.Itoa(os.Getpid())
	write := func() *clientv3.TxnResponse {
		return must(client.Txn(ctx).If(fence).Then(clientv3.OpPut(name+"-owner", self, clientv3.WithPrevKV())).Commit())
	}
	write()
	time.Sleep(100 * time.Millisecond)
	if second := write(); !second.Succeeded {
		fmt.Println("fenced")
	} else if string(second.Responses[0].GetResponsePut().PrevKv.Value) != self {
		fmt.Println("interleaved")
	} else {
		fmt.Println("done")
	}
}
