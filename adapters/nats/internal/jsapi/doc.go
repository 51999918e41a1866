// Package jsapi holds what the adapter's users of the JetStream API share: timeouts, retry delays, the meaning of some
// errors, and the size limit of a message.
//
// It keeps no state and opens no connection. Packages publisher, kv, embedded and cluster call it, and so does package nats.
package jsapi
