// Package kv mirrors a subtree in a bucket of the NATS key-value store, for programs that only want current values.
//
// A [Mirror] first compares the bucket with the subtree, and then follows the change log by itself. It does not read the
// stream of changes, and does not depend on package publisher. Package nats runs it on the server that publishes.
//
// Each entry carries the zxid of the state that it shows, and a write succeeds only over the entry that the mirror has last
// read. So a mirror on another server that lags or was suspended finds a newer entry and leaves it alone.
//
// A node has no key if a key cannot have its name, if its data is too large, or if NATS clients may not read its data.
package kv
