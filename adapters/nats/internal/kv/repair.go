package kv

import (
	"context"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

// Clients of the embedded server may not publish to the bucket. But nats-server does not check the reply subject of a
// request or the deliver subject of a consumer, so a client can have JetStream's own messages stored there.

// repairBatch is how many messages repair reads at most, so that changes continue.
const repairBatch = 1024

// repair replaces the foreign entries that have arrived since its last call with the state of the tree.
func (u *updater) repair(ctx context.Context) error {
	if !u.bucket.owned {
		return nil
	}
	keys, err := u.bucket.readNew(ctx, repairBatch)
	for i := 0; err == nil && i < len(keys); i++ {
		u.log.Debug("a client has caused an entry in the bucket, and the mirror replaces it", "bucket", u.bucket.name, "key", keys[i])
		err = u.restore(ctx, keys[i])
	}
	return err
}

// restore writes the current state of a key's node.
func (u *updater) restore(ctx context.Context, key string) error {
	if path, ok := pathOf(u.root, key); ok {
		node, at, err := readNode(ctx, u.host, path)
		if err != nil {
			return err
		}
		if node != nil && u.visibility.Shows(!node.Private) {
			return u.bucket.put(ctx, key, node.Data, at)
		}
	}
	return u.bucket.remove(ctx, key, u.start)
}

// readNew reads at most limit messages after b.checked, and returns the keys of the foreign ones. It purges the messages of
// other streams.
func (b *bucket) readNew(ctx context.Context, limit int) (foreign []string, err error) {
	for range limit {
		msg, err := b.get(ctx, server.JSApiMsgGetRequest{Seq: b.checked + 1, NextFor: ">"})
		if err != nil || msg == nil {
			return foreign, err
		}
		switch key, isKey := strings.CutPrefix(msg.Subject, b.subject("")); {
		case !server.IsValidPublishSubject(msg.Subject): // it is no key, and a purge would read its wildcards as a filter
		case !isKey:
			err = b.purge(ctx, msg.Subject, msg.Sequence)
		default:
			if _, own := zxidOf(msg); !own {
				foreign = append(foreign, key)
			}
			err = b.remember(msg)
		}
		if err != nil {
			return nil, err
		}
		b.checked = msg.Sequence
	}
	return foreign, nil
}
