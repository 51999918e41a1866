// Package testhook has the two variables through which package natstest gives the adapter a network in memory. Both are nil
// in the product. They need no lock, because they change only while no adapter runs.
package testhook

import (
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

var (
	// Listen opens the port of an embedded server before it starts.
	Listen func(*server.Server, *server.Options) error

	// Dialer connects to an external server.
	Dialer nats.CustomDialer
)
