package main

import (
	"context"
	"time"
)

// load is a steady load.
type load struct {
	what     string // get, set, mixed (nine reads to a write), watch; etcd.put has more for etcd's client; for teams also clickhouse
	sessions int
	depth    int    // requests that each keeps unanswered
	data     string // what is written; "": 100 random bytes
	duration time.Duration
	count    int  // of writes that are watched, with watch and events, which have no duration
	shared   int  // sessions of etcd's client on one connection; 0: perConnection
	lockstep bool // see watched
}

// measured is what came of it. Times are of one operation, from the request to its answer; with watch of one event, since
// the write that made it.
type measured struct {
	rate     float64 // operations a second
	p50, p99 time.Duration
	p999     time.Duration
	start    time.Time // of the load itself, without its preparation
	took     time.Duration
}

// driver is what a cluster needs to start and to take a steady load. The servers are host:port.
type driver interface {
	// put puts a load on servers, sessions spread over them.
	put(ctx context.Context, servers []string, l load) (measured, error)
	// read reads once, on a connection of its own.
	read(ctx context.Context, server string) error
	// leads reports whether a server leads its cluster. One that does not serve does not.
	leads(ctx context.Context, server string) bool
}

// protocol generates all loads of an open cluster. All methods may be called at any time, one at a time.
type protocol interface {
	driver
	// fill makes so many nodes of 100 bytes, and leaves them there.
	fill(ctx context.Context, server string, nodes int) error
	// hold opens so many sessions, many at a time, and gives them.
	hold(ctx context.Context, servers []string, sessions int) (held, error)
	// write writes once, on a connection of its own.
	write(ctx context.Context, server string) error
	// writer connects a client that writes one node again and again.
	writer(ctx context.Context, server string) (writer, error)
	// reconnecting returns a writer that outlives its connections, and opens each of them with dial.
	reconnecting(ctx context.Context, servers []string, dial dialFunc) (writer, error)
}

// held is sessions that are there and do nothing but stay.
type held interface {
	// stay keeps them alive for so long.
	stay(ctx context.Context, d time.Duration) error
	// end ends them.
	end()
}

// value is what all writes write: a value of 100 bytes.
var value = []byte("0123456789abcdefghijklmnopqrstuvwxyz0123456789abcdefghijklmnopqrstuvwxyz0123456789abcdefghijklmnopqrs")[:100]
