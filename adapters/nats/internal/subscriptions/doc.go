// Package subscriptions answers the request next, with which any NATS client is a durable subscriber. It only translates:
// the Grove server has the subscriptions and all their rules; see [sdk.Host.NextChanges].
//
// A request can wait for half a minute, and its process may end meanwhile. So each reply with changes has a reply subject
// of its own. NATS sends the status 503 there if no client gets the reply, and the server then frees the changes at once.
//
// # Goroutines
//
// Each request has one. The function that [Start] returns waits for them.
package subscriptions
