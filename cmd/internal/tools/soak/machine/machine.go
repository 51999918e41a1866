package machine

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync/atomic"
	"time"
)

// Flag is the hidden flag of "grove serve" that names the file.
const Flag = "soak-machine"

// Interval is the time between two reads of the file.
const Interval = 100 * time.Millisecond

// State describes a machine.
type State struct {
	ClockOffset time.Duration
	Address     netip.Addr // of IPv4, to which every name resolves; if it is zero, every query fails
	DNSHangs    bool       // no query gets an answer
}

// Write replaces the file atomically.
func (s State) Write(file string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}

// Machine is the state that a server has last read.
type Machine struct{ state atomic.Pointer[State] }

// Follow reads the file, and then again in a goroutine until ctx ends.
func Follow(ctx context.Context, file string) (*Machine, error) {
	m := new(Machine)
	if err := m.read(file); err != nil {
		return nil, fmt.Errorf("--%s: %w", Flag, err)
	}
	go func() {
		for ctx.Err() == nil {
			time.Sleep(Interval)
			_ = m.read(file) // the last state stays
		}
	}()
	return m, nil
}

func (m *Machine) read(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var state State
	if err := json.Unmarshal(text, &state); err != nil {
		return err
	}
	m.state.Store(&state)
	return nil
}

// Now returns the time of the wall clock. It has no monotonic reading, which would jump too.
func (m *Machine) Now() time.Time { return time.Now().Round(0).Add(m.state.Load().ClockOffset) }

// Resolver returns a resolver whose queries the machine answers. None leaves the process.
func (m *Machine) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go m.state.Load().serveDNS(far) // ends when the resolver closes its end, at the latest
		return near, nil
	}}
}
