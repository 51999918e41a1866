package monitor

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
)

// Port tells a Monitor the current state of the listener on which it reports. Many goroutines may call it at once.
type Port interface {
	// Listening returns the address of the listener, or "" if it is closed, and the time at which it was opened.
	Listening() (address string, since time.Time)
	// Connections returns the counters of the open connections, the oldest first.
	Connections() []*stats.Conn
}

// Config has the settings of a Monitor, and the settings of the server that it reports.
type Config struct {
	Words   Whitelist
	Timeout time.Duration // for the host to answer

	TLS            bool // the port uses TLS
	ReadOnly       bool // the host opens read-only sessions while it does not serve
	MaxConnections int
	MaxPerAddress  int
	About          About
	Directory      func() Directory // may be nil
}

// About has facts about the process. The answers leave out those that are zero.
type About struct {
	Version    string
	Built      time.Time
	DataDir    string
	Admin      string        // the address of the admin port
	Instance   string        // the name of the process
	MinTimeout time.Duration // of a session
	MaxTimeout time.Duration
}

// Monitor answers four-letter words for one port. Many goroutines may use it at once.
type Monitor struct {
	cfg      Config
	port     Port
	counters *stats.Port

	// listing is held while an answer lists all sessions of the host. Such a list can be very large, so only one exists at a
	// time.
	listing sync.Mutex
}

// New returns a Monitor for a port and its counters.
func New(cfg Config, port Port, counters *stats.Port) *Monitor {
	return &Monitor{cfg: cfg, port: port, counters: counters}
}

// hostStatus returns the status of the host. A host that does not answer counts as not serving.
func hostStatus(ctx context.Context, host sdk.Host) sdk.Status {
	status, err := host.Status(ctx)
	if err != nil {
		status.Serving = false
	}
	return status
}
