// The clients of etcd.ts and mutexes.ts, on etcd's own Go client:
//
//	clients ACCESS steady SEED
//	clients ACCESS cancellations SLOT PREFIX TRANSACTIONS
//	clients ACCESS deletion SLOT PREFIX KEYS
//	clients ACCESS mutex SLOT NAME
//	clients ACCESS section SLOT NAME
//
// The file ACCESS holds the current addresses and credentials. A slot stands for the member at that position in it.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
	"google.golang.org/grpc"
)

type record map[string]any

type access struct {
	Addresses []string
	CA, Token string
}

var (
	output  = log.New(os.Stdout, "", 0)
	current atomic.Pointer[access]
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

func readAccess() {
	next := new(access)
	current.Store(must(next, json.Unmarshal(must(os.ReadFile(os.Args[1])), next)))
}

// currentToken sends the token with each call, so that a client outlives a rotation.
type currentToken struct{}

func (currentToken) RequireTransportSecurity() bool { return false }

func (currentToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if token := current.Load().Token; token != "" {
		return map[string]string{"token": token}, nil
	}
	return nil, nil
}

// dial resolves a slot and starts TLS below gRPC, so that a client outlives changes of the members and of the authority.
func dial(ctx context.Context, endpoint string) (net.Conn, error) {
	now := current.Load()
	slot := must(strconv.Atoi(strings.TrimPrefix(endpoint, "slot")))
	address := now.Addresses[slot%len(now.Addresses)]
	if now.CA == "" {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), NextProtos: []string{"h2"}}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(now.CA)))
	return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
}

func connect(slots []int, options ...grpc.DialOption) *clientv3.Client {
	config := clientv3.Config{DialOptions: append([]grpc.DialOption{
		grpc.WithContextDialer(dial), grpc.WithPerRPCCredentials(currentToken{}), grpc.WithBackoffMaxDelay(time.Second),
	}, options...)}
	for _, slot := range slots {
		config.Endpoints = append(config.Endpoints, fmt.Sprint("slot", slot))
	}
	return must(clientv3.New(config))
}

func main() {
	readAccess()
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			readAccess()
		}
	}()
	number := must(strconv.Atoi(os.Args[3]))
	if os.Args[2] == "steady" {
		steady(int64(number))
	}
	if os.Args[2] == "mutex" || os.Args[2] == "section" {
		contend(connect([]int{number}), os.Args[4], os.Args[2] == "mutex")
		return
	}
	bursts := map[string]func([]int, string, int64){"cancellations": cancellations, "deletion": deletion}
	bursts[os.Args[2]]([]int{number}, os.Args[4], must(strconv.ParseInt(os.Args[5], 10, 64)))
}
