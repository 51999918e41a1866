// Package tools implements the commands for testing and development: bench, soak, trace and frontend.
//
// The package parses flags and prints results. The packages below cmd/internal/tools do the work. It also has the hidden
// command grove frontend nats, with which a server starts adapters/nats as a child process. cmd/grove calls [Commands].
package tools
