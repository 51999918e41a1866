// Package testhook has the variables through which tests give the adapter a network in memory, and a budget. All are nil
// in the product. They need no lock, because they change only while no adapter runs.
package testhook

import (
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk/budget"
)

var (
	// Listen opens the port of an embedded server before it starts.
	Listen func(*server.Server, *server.Options) error

	// Dialer connects to an external server.
	Dialer nats.CustomDialer

	// Replies is the memory for the replies to accounts.
	Replies *budget.Budget
)
