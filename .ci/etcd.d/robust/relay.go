package main

import (
	"bytes"
	"net"
	"sync"
)

// cut reports whether the bytes of one member do not reach another.
type cut func(from, to *member) bool

// relay carries all connections between the members: their list has its addresses in place of the peer ports. During a cut
// it keeps bytes back. They arrive afterwards, as they do when TCP has sent them again.
//
// It has a goroutine for each listener and two for each connection. They end with close, once the servers have ended.
type relay struct {
	members   []*member
	listeners map[*member]net.Listener
	running   sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	changed *sync.Cond
	cut     cut                  // nil while all links work
	held    int                  // reads that the cut has kept back
	openers map[net.Conn]*member // of the open connections
}

func newRelay(members []*member) *relay {
	r := &relay{members: members, listeners: map[*member]net.Listener{}, openers: map[net.Conn]*member{}}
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

// reset closes the connections that a member has opened.
func (r *relay) reset(m *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for conn, opener := range r.openers {
		if opener == m {
			_ = conn.Close() // losing bytes is the aim
		}
	}
}

// track notes the opener of a connection, until the function that it returns is called.
func (r *relay) track(conn net.Conn, opener *member) (forget func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.openers[conn] = opener
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.openers, conn)
	}
}

// serve carries one connection until it ends.
func (r *relay) serve(near net.Conn, acceptor *member) {
	defer near.Close()
	greeting := make([]byte, 4<<10)
	n, err := near.Read(greeting)
	if err != nil {
		return
	}
	opener := r.openerOf(greeting[:n], acceptor)
	defer r.track(near, opener)()
	r.await(opener, acceptor)
	far, err := net.Dial("tcp", acceptor.peer)
	if err != nil {
		return // the server does not run
	}
	_, _ = far.Write(greeting[:n]) // if it fails, carry reads the end
	r.running.Go(func() { r.carry(far, near, acceptor, opener) })
	r.carry(near, far, opener, acceptor)
}

// openerOf returns the member that has sent the first bytes of a connection, or nil. They name the members at both ends.
func (r *relay) openerOf(greeting []byte, acceptor *member) *member {
	for _, m := range r.members {
		if m != acceptor && bytes.Contains(greeting, []byte(m.name)) {
			return m
		}
	}
	return nil
}

// carry copies one direction of a connection, and then closes it.
func (r *relay) carry(in, out net.Conn, from, to *member) {
	defer out.Close()
	for buffer := make([]byte, 32<<10); ; {
		n, err := in.Read(buffer)
		if r.await(from, to); err != nil {
			return
		}
		_, _ = out.Write(buffer[:n]) // if it fails, the other direction reads the end
	}
}

// await waits while the link from one member to another is cut. Every cut stops a connection whose opener is unknown.
func (r *relay) await(from, to *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.cut != nil && (from == nil || to == nil || r.cut(from, to)) {
		r.held++
		r.changed.Wait()
	}
}

func (r *relay) close() {
	for _, listener := range r.listeners {
		_ = listener.Close() // nothing is lost
	}
	r.set(nil)
	r.running.Wait()
}
