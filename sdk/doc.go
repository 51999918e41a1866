// Package sdk has the types that all parts of Grove share: operations and their results, events, changes, sessions, and the
// interfaces between the core, its frontends and its validators.
//
// # The package for each task
//
//	read, write and watch nodes               sdk/client
//	take a lock, elect a leader, use a queue  sdk/recipes
//	keep a copy of a subtree                  sdk/mirror, and over NATS sdk/mirror/natsmirror
//	subscribe to changes                      sdk/mirror/natsmirror
//	read and restore earlier versions         sdk/history
//	manage accounts, roles and spaces         sdk/access
//	write a validator module                  sdk/guest
//	write a frontend                          this package and sdk/plugin
//	run a whole server in your program        cmd/embedded
//	test against a whole server or cluster    cmd/embedded/grovetest
//	test a client with lost replies           sdk/clienttest
//	test a frontend with a failing host       sdk/plugin/plugintest and sdk/sdktest
//
// # This package
//
// It has the shared types, the interfaces of the core, and the helpers that every frontend needs: paths, globs, ACL
// inheritance, and sessions that wait for replies. It imports only the standard library. So a frontend or validator of a
// third party depends on this package only, and a validator can contain all of it in its WebAssembly module.
// Numbers that are sent or stored (kinds of operations, error codes, kinds of events, permissions) are ZooKeeper's own.
// Numbers are only added, never changed.
//
// Read two interfaces first: [Host] is what the core offers, and a [Frontend] uses it to serve some protocol. A frontend
// opens a [Session] for each of its clients. It submits operations with Submit, and receives replies and events from Next in
// the order in which the client must see them. A frontend that runs as a plugin process uses the same two interfaces.
// A [Caller] wraps a Session for code that wants to submit an operation and wait for its reply, and [Nodes] adds Get, Put,
// Create and Delete to it.
package sdk
