// Package client keeps one of etcd's clients from harming another. A client is a connection. All memory that it makes the
// frontend hold counts against one budget of package budget, of which a client may take half:
//
//   - Half of that is for its calls, watchers, small requests and small replies. Beyond it, new ones are refused.
//   - A quarter is for large requests, and a quarter for large replies. Beyond it, the client waits for its earlier ones.
//
// When the whole budget is used up, large requests and replies wait, and clients that have stalled are disconnected.
//
// [Registrar] counts the messages of gRPC, and package gateway those in JSON. The services find the [Call] in their context.
// The package has no goroutine.
package client
