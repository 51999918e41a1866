package embedded

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// While a stream gets a message every few seconds, nats-server keeps its newest block of messages in memory. A block grows
// to 8 MiB, so even slow changes would exhaust the memory of a member with many account streams. No option sets the size of
// a block. So this file sets a private field, under the locks that nats-server uses.
const (
	accountBlockBytes = 1 << 20 // the size of a pooled buffer; the next size is 4 MiB
	blocksInterval    = time.Second
)

// limitBlocks regularly sets the size of the blocks in all stream accounts, until ctx ends. A block that is already larger
// ends with the next message.
func (s *Server) limitBlocks(ctx context.Context) {
	for sleep.For(ctx, sleep.ToNext(blocksInterval)) {
		for _, streamAccount := range s.streamAccounts.All() {
			if err := setBlockSize(streamAccount.account, accountBlockBytes); err != nil {
				s.log.log.Warn("each account stream can take 8 MiB of memory with this version of nats-server", "error", err)
				return
			}
		}
	}
}

// setBlockSize sets the size of the blocks of an account's streams. It fails if nats-server has other fields, which can
// happen in a program that embeds Grove and requires a later version.
func setBlockSize(account *server.Account, bytes uint64) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("set the size of blocks: %v", cause)
		}
	}()
	for _, jetStream := range pointersIn(account, "js") {
		for _, stream := range pointersIn(jetStream, "streams") {
			store := stream.(interface{ Store() server.StreamStore }).Store()
			if store != nil && store.Type() == server.FileStorage {
				config, mu := privateField(store, "fcfg").Addr().Interface().(*server.FileStoreConfig), mutexOf(store)
				mu.Lock()
				config.BlockSize = bytes
				mu.Unlock()
			}
		}
	}
	return nil
}

// pointersIn returns the values of a private map, or the value of a private pointer unless it is nil.
func pointersIn(owner any, name string) (pointers []any) {
	mu := mutexOf(owner)
	mu.RLock()
	defer mu.RUnlock()
	switch field := privateField(owner, name); {
	case field.Kind() == reflect.Map:
		for _, value := range field.Seq2() {
			pointers = append(pointers, value.Interface())
		}
	case !field.IsNil():
		pointers = append(pointers, field.Interface())
	}
	return pointers
}

func mutexOf(owner any) *sync.RWMutex {
	return privateField(owner, "mu").Addr().Interface().(*sync.RWMutex)
}

// privateField returns a field of the struct to which owner points. It panics if the struct has no such field.
func privateField(owner any, name string) reflect.Value {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
