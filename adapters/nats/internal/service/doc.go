// Package service answers requests that arrive over NATS.
//
// [Start] registers a NATS service with the endpoint status and, if they are enabled, the endpoints get, list, set, delete
// and multi. These read and write the tree through sessions without a login, unless package views adds one. The host checks
// each operation against the adapter's grants.
//
// Requests wait in a queue of package queue, and each client that is being served has its own session.
//
// The package publishes no changes, and does not compute the status: package nats, which starts it, supplies that. The
// service runs on every server, also on one that stands by. Package snapshot answers the requests for snapshots.
package service
