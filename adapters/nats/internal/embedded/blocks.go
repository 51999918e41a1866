package embedded

import (
	"context"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// While a stream gets a message every few seconds, nats-server keeps its newest block of messages in memory, and the newest
// block of its Raft log. These blocks grow to 8 and 4 MiB, so even slow changes would exhaust the memory of a member with
// many account streams. No option sets the size of a block. So this file sets a private field, under nats-server's locks.
const (
	accountBlockBytes = 1 << 20 // the size of a pooled buffer; the next size is 4 MiB
	blocksInterval    = time.Second
)

// limitBlocks regularly sets the size of the blocks in all stream accounts, until ctx ends. A block that is already larger
// ends with the next message.
func (s *Server) limitBlocks(ctx context.Context) {
	for sleep.For(ctx, sleep.ToNext(blocksInterval)) {
		for _, streamAccount := range s.streamAccounts.All() {
			if err := withPrivateFields(func() { setBlockSize(streamAccount.account, accountBlockBytes) }); err != nil {
				s.log.log.Warn("each account stream can take 12 MiB of memory with this version of nats-server", "error", err)
				return
			}
		}
	}
}

// setBlockSize sets the size of the blocks of an account's streams and their Raft logs.
func setBlockSize(account *server.Account, bytes uint64) {
	for _, store := range storesOf(account) {
		if store.(server.WAL).Type() == server.FileStorage {
			config := privateField(store, "fcfg").Addr().Interface().(*server.FileStoreConfig)
			mu := privateField(store, "mu").Addr().Interface().(*sync.RWMutex)
			mu.Lock()
			config.BlockSize = bytes
			mu.Unlock()
		}
	}
}

// storesOf returns the stores of an account's streams, and those of their Raft logs.
func storesOf(account *server.Account) (stores []any) {
	for _, jetStream := range pointersIn(account, "mu", "js") {
		for _, stream := range pointersIn(jetStream, "mu", "streams") {
			stores = append(stores, pointersIn(stream, "mu", "store")...)
			for _, node := range pointersIn(stream, "mu", "node") {
				stores = append(stores, pointersIn(node, "RWMutex", "wal")...)
			}
		}
	}
	return stores
}
