// Package server builds one server from its configuration and runs it. The command "grove serve" calls [Run].
// Package embedded calls [Start], which runs the same parts in a process that belongs to another program (embedded.go).
//
// Run starts the parts of a server in this order, and stops them in the reverse order:
//
//  1. The listeners: all TCP ports of this process (listeners.go).
//  2. The memory budget (memory.go), and the settings of the process, such as those of the garbage collector (process.go).
//  3. The backend: the core, which holds the tree and replicates it, with the validator engine, the audit log and the relay
//     between the members' NATS servers (backend.go).
//  4. The frontends, which turn a protocol into requests to the core. ZooKeeper, HTTP and the admin port run in this process
//     (frontends.go). NATS and the frontends of the configuration run as plugin processes (plugins.go, nats.go).
//  5. The banner, which prints the addresses once the server serves clients (banner.go).
//
// The log and the banner go through package spool, so that no goroutine of the server waits for their readers (logger.go).
//
// At SIGHUP the server reads its configuration again (reload.go). Package credentials holds the users and certificates.
//
// The package only connects these parts, and handles no request itself: a write goes from a frontend in adapters directly to
// package core. Package config reads and checks the settings, and package metrics defines the Prometheus metrics.
package server
