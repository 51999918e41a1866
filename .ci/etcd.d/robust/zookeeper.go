package main

import (
	"context"
	"errors"
	"io"
	"log"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/go-zookeeper/zk"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
)

const (
	zookeeperPause = 40 * time.Millisecond // between two writes
	sessionTimeout = 4 * time.Second
	// deleteMarker is a key that the client writes with each delete, so that the revision of the delete can be found.
	deleteMarker = "/deleted-by-zookeeper"
)

// zookeeperClient writes the nodes of the keys, and records that as puts and deletes. It learns no revisions; order.go adds
// them. It leaves out the writes that a server refuses, so an event of one has no request, which fails the run.
type zookeeperClient struct {
	ids          identity.Provider
	began        time.Time
	report       report.ClientReport // belongs to the goroutine while that runs
	acknowledged atomic.Int64        // writes
}

func newZookeeperClient(ids identity.Provider, began time.Time) *zookeeperClient {
	return &zookeeperClient{ids: ids, began: began, report: report.ClientReport{ClientID: ids.NewClientID()}}
}

// start writes keys that pick chooses, until ctx ends.
func (z *zookeeperClient) start(ctx context.Context, running *sync.WaitGroup, servers []string, pick func() string) error {
	conn, _, err := zk.Connect(servers, sessionTimeout, zk.WithLogger(log.New(io.Discard, "", 0)))
	if err != nil {
		return err
	}
	running.Go(func() {
		defer conn.Close()
		for hasMarker := false; pause(ctx, zookeeperPause); {
			switch key := pick(); {
			case !hasMarker:
				hasMarker = z.put(conn, deleteMarker) == nil
			case key == "":
			case rand.IntN(5) == 0:
				z.delete(conn, key)
			default:
				_ = z.put(conn, key) // the history has the error
			}
		}
	})
	return nil
}

// pathOf returns the node of a key that needs no escaping.
func pathOf(key string) string {
	if strings.HasPrefix(key, "/") {
		return "/etcd" + key
	}
	return "/etcd/%-/" + key
}

// newPut returns a put with a value that no other request has.
func (z *zookeeperClient) newPut(key string) (op model.EtcdOperation, data []byte) {
	value := strconv.Itoa(z.ids.NewRequestID())
	return model.EtcdOperation{Type: model.PutOperation, Put: model.PutOptions{Key: key, Value: model.ToValueOrHash(value)}}, []byte(value)
}

func (z *zookeeperClient) put(conn *zk.Conn, key string) error {
	put, data := z.newPut(key)
	return z.record(func() error {
		_, err := conn.Set(pathOf(key), data, -1)
		if errors.Is(err, zk.ErrNoNode) {
			_, err = conn.Create(pathOf(key), data, 0, zk.WorldACL(zk.PermAll))
		}
		return err
	}, put)
}

func (z *zookeeperClient) delete(conn *zk.Conn, key string) {
	put, data := z.newPut(deleteMarker)
	_ = z.record(func() error { // the history has the error
		_, err := conn.Multi(&zk.DeleteRequest{Path: pathOf(key), Version: -1}, &zk.SetDataRequest{Path: pathOf(deleteMarker), Data: data, Version: -1})
		return err
	}, model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: key}}, put)
}

// record calls write, and adds it to the history as a transaction of the operations.
func (z *zookeeperClient) record(write func() error, ops ...model.EtcdOperation) error {
	call := time.Since(z.began)
	err := write()
	response := model.MaybeEtcdResponse{Persisted: true}
	if errors.Is(err, zk.ErrNoNode) || errors.Is(err, zk.ErrNodeExists) {
		return err
	} else if err != nil {
		response = model.MaybeEtcdResponse{Error: err.Error()}
	} else {
		z.acknowledged.Add(1)
	}
	z.report.KeyValue = append(z.report.KeyValue, porcupine.Operation{
		ClientId: z.ids.NewStreamID(), Call: call.Nanoseconds(), Return: time.Since(z.began).Nanoseconds(),
		Input: model.EtcdRequest{Type: model.Txn, Txn: &model.TxnRequest{OperationsOnSuccess: ops}}, Output: response,
	})
	return err
}
