package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// cut reports whether the bytes of one member do not reach another.
type cut func(from, to *member) bool

// relay carries all connections between the members: their list has its addresses in place of the peer ports. During a cut it
// keeps bytes back. They arrive afterwards, as they do when TCP has sent them again.
//
// It has a goroutine for each listener and two for each connection. They end with close, once the servers have ended.
type relay struct {
	members   []*member
	listeners map[*member]net.Listener
	running   sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	changed *sync.Cond
	cut     cut // nil while all links work
	held    int // reads that the cut has kept back
}

func newRelay(members []*member) *relay {
	r := &relay{members: members, listeners: map[*member]net.Listener{}}
	r.changed = sync.NewCond(&r.mu)
	return r
}

// listen opens one port for each member.
func (r *relay) listen() error {
	for _, m := range r.members {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		r.listeners[m] = listener
		r.running.Go(func() {
			for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
				r.running.Go(func() { r.serve(near, m) })
			}
		})
	}
	return nil
}

// address returns the address at which the others reach a member.
func (r *relay) address(m *member) string { return r.listeners[m].Addr().String() }

// set replaces the cut, and returns how often the one before has kept bytes back.
func (r *relay) set(c cut) (held int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	held, r.cut, r.held = r.held, c, 0
	r.changed.Broadcast()
	return held
}

// serve carries one connection until it ends.
func (r *relay) serve(near net.Conn, acceptor *member) {
	defer near.Close()
	far, err := net.Dial("tcp", acceptor.peer)
	if err != nil {
		return // the server does not run
	}
	opener := sync.OnceValue(func() *member { return r.openerOf(near) }) // slow, and only a cut needs it
	r.running.Go(func() { r.carry(far, near, func(c cut) bool { return c(acceptor, opener()) }) })
	r.carry(near, far, func(c cut) bool { return c(opener(), acceptor) })
}

// carry copies one direction of a connection, and then closes it.
func (r *relay) carry(from, to net.Conn, isCut func(cut) bool) {
	defer to.Close()
	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		r.mu.Lock()
		for r.cut != nil && isCut(r.cut) {
			r.held++
			r.changed.Wait()
		}
		r.mu.Unlock()
		if err != nil {
			return
		}
		_, _ = to.Write(buffer[:n]) // if it fails, the other direction reads the end
	}
}

// openerOf returns the member whose process has the other end of a connection, or nil if that is closed.
func (r *relay) openerOf(conn net.Conn) *member {
	port := func(a net.Addr) string { return fmt.Sprintf(":%04X", a.(*net.TCPAddr).Port) }
	local, remote := port(conn.RemoteAddr()), port(conn.LocalAddr())
	sockets, _ := os.ReadFile("/proc/net/tcp") // without it no cut holds anything, which fails the run
	for line := range strings.Lines(string(sockets)) {
		if f := strings.Fields(line); len(f) > 9 && strings.HasSuffix(f[1], local) && strings.HasSuffix(f[2], remote) {
			for _, m := range r.members {
				if hasFile(m.pid.Load(), "socket:["+f[9]+"]") {
					return m
				}
			}
		}
	}
	return nil
}

// hasFile reports whether a process has a file open.
func hasFile(pid int64, name string) bool {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	return slices.ContainsFunc(links, func(link string) bool {
		target, _ := os.Readlink(link) // a file that was closed has no name
		return target == name
	})
}

func (r *relay) close() {
	for _, listener := range r.listeners {
		_ = listener.Close() // nothing is lost
	}
	r.set(nil)
	r.running.Wait()
}
