// Package kv mirrors a subtree in a bucket of the NATS key-value store, for programs that only want current values.
//
// A [Mirror] first compares the bucket with the subtree, and then follows the change log by itself. It does not read the
// stream of changes, and does not depend on package publisher. Package nats runs it on the server that publishes.
//
// Each entry carries the zxid of the state that it shows, and a write succeeds only over the entry that the mirror has last
// read. So a mirror on another server that lags or was suspended finds a newer entry and leaves it alone.
//
// A node has no key if the key would be too long, if its data is too large, or if NATS clients may not read its data.
//
// Between changes the mirror purges the delete markers that watchers have seen (markers.go). On the embedded server it also
// overwrites what a client has made JetStream write to the bucket (repair.go).
package kv
