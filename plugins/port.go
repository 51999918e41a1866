package plugins

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// portHoldTime is how long clients wait for a plugin that has ended, before the supervisor closes its port.
const portHoldTime = 10 * time.Second

// A port is the listening socket that the supervisor holds for a plugin. Only the plugin accepts connections, so clients
// wait in the socket's backlog between two processes. The zero value is a closed port.
type port struct {
	mu     sync.Mutex // guards the fields below
	socket *os.File   // nil while the port is closed
	number int
}

// open returns the socket, and binds it first if the port is closed.
func (p *port) open(address string) (*os.File, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.socket != nil {
		return p.socket, nil
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w; set listen to a free address of this member", err)
	}
	defer listener.Close()
	p.number = listener.Addr().(*net.TCPAddr).Port
	p.socket, err = listener.(*net.TCPListener).File()
	return p.socket, err
}

// close resets the waiting connections and refuses new connections, once no process has the socket.
func (p *port) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.socket != nil {
		_ = p.socket.Close()
		p.socket = nil
	}
}

// moveTo gives the socket to a closed port.
func (p *port) moveTo(next *port) {
	p.mu.Lock()
	socket, number := p.socket, p.number
	p.socket = nil
	p.mu.Unlock()
	next.mu.Lock()
	defer next.mu.Unlock()
	next.socket, next.number = socket, number
}

// isIn reports whether the address that a frontend reports has the number of this port.
func (p *port) isIn(where string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return regexp.MustCompile(":" + strconv.Itoa(p.number) + `\b`).MatchString(where)
}

// passPorts gives the port of each halted plugin to its successor, or closes the port if no successor has that address.
func passPorts(leaving, coming []*supervised) {
	for _, old := range leaving {
		if next := find(coming, old.spec.Name); next != nil && next.spec.Listen == old.spec.Listen {
			old.port.moveTo(&next.port)
		} else {
			old.port.close()
		}
	}
}

// checkAddress returns an error if the address cannot be bound, unless a leaving plugin may hold it.
func checkAddress(address string, leaving []*supervised) error {
	if address == "" {
		return nil
	}
	for _, old := range leaving {
		if old.spec.Listen == "" || old.port.isIn(address) {
			return nil
		}
	}
	var trial port
	defer trial.close()
	_, err := trial.open(address)
	return err
}

var errPortUnused = errors.New("the frontend does not serve on the socket of listen")

// serve runs the plugin once. It closes the port after a run that has kept clients waiting without serving them.
func (p *supervised) serve(ctx context.Context, host sdk.Host) error {
	if p.spec.Listen == "" {
		return p.frontend.Serve(ctx, host)
	}
	run, stop := context.WithCancel(ctx)
	began, ended := time.Now(), make(chan error, 1)
	go func() {
		defer stop()
		ended <- p.frontend.Serve(run, host)
	}()
	notServed := p.awaitPort(run)
	unused := errors.Is(notServed, errPortUnused)
	if unused {
		stop()
	}
	err := <-ended
	if notServed != nil && time.Since(began) >= portHoldTime {
		p.port.close()
	}
	if unused {
		return notServed
	}
	return err
}

// ready returns where the frontend serves. A frontend that ignores its port is not ready.
func (p *supervised) ready() (where string, err error) {
	where, err = ready(p.frontend)
	if err == nil && p.spec.Listen != "" && !p.port.isIn(where) {
		return "", fmt.Errorf("%w, but reports %q: build it with a current SDK and embed plugin.Listener, or remove listen",
			errPortUnused, where)
	}
	return where, err
}

// awaitPort returns nil when the frontend reports that it serves on the port.
func (p *supervised) awaitPort(ctx context.Context) error {
	tick := time.NewTicker(awaitStep)
	defer tick.Stop()
	for late := time.After(readyTimeout); ; {
		_, err := p.ready()
		if err == nil || errors.Is(err, errPortUnused) {
			return err
		}
		select {
		case <-tick.C:
		case <-late:
			return fmt.Errorf("%w within %v: %w", errPortUnused, readyTimeout, err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// holdPort keeps the port open during a pause before a restart, except in a crash loop or for more than portHoldTime.
func (p *supervised) holdPort(pause func()) {
	if p.state().CrashLoop {
		p.port.close()
	}
	closed := make(chan struct{})
	timer := time.AfterFunc(portHoldTime, func() { p.port.close(); close(closed) })
	pause()
	if !timer.Stop() {
		<-closed
	}
}
