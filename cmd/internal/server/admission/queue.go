package admission

import (
	"container/list"
	"net"
	"time"
)

// The classes of connections take turns, so neither a crowd nor one address keeps the others out.
const (
	local    = iota // the only one that waits from the member's own address: a probe, or the operator
	single          // the only one from another address
	repeated        // its address has others that wait
	classes
)

// waiter is a connection in the queue.
type waiter struct {
	conn    net.Conn
	host    string
	since   time.Time
	outcome chan error // of capacity one
	class   int
	place   *list.Element
}

// queue holds the waiters. In each class the newest goes first: its client has the most time left. In the order
// of arrival, a long queue would admit only clients that are about to give up.
type queue struct {
	classes [classes]list.List // the oldest is in front
	hosts   map[string]int     // waiters of each
	turn    int
}

func hostOf(address net.Addr) string {
	host, _, _ := net.SplitHostPort(address.String()) // all addresses without a port count as one
	return host
}

func (q *queue) len() int {
	return q.classes[local].Len() + q.classes[single].Len() + q.classes[repeated].Len()
}

func (q *queue) add(conn net.Conn) *waiter {
	w := &waiter{conn: conn, host: hostOf(conn.RemoteAddr()), since: time.Now(), outcome: make(chan error, 1), class: single}
	if q.hosts[w.host] > 0 {
		w.class = repeated
	} else if w.host == hostOf(conn.LocalAddr()) {
		w.class = local
	}
	if q.hosts == nil {
		q.hosts = make(map[string]int)
	}
	q.hosts[w.host]++
	w.place = q.classes[w.class].PushBack(w)
	return w
}

// release takes a waiter out, and gives it its outcome.
func (q *queue) release(w *waiter, outcome error) {
	q.classes[w.class].Remove(w.place)
	q.hosts[w.host]--
	if q.hosts[w.host] == 0 {
		delete(q.hosts, w.host)
	}
	w.outcome <- outcome
}

// next returns the waiter whose turn it is. The queue must not be empty.
func (q *queue) next() *waiter {
	for {
		q.turn = (q.turn + 1) % classes
		if newest := q.classes[q.turn].Back(); newest != nil {
			return newest.Value.(*waiter)
		}
	}
}

// oldest returns the waiter that came first, or nil.
func (q *queue) oldest() (oldest *waiter) {
	for i := range q.classes {
		front := q.classes[i].Front()
		if front != nil && (oldest == nil || front.Value.(*waiter).since.Before(oldest.since)) {
			oldest = front.Value.(*waiter)
		}
	}
	return oldest
}

// surplus returns the waiter that has to leave a full queue: the oldest of the largest class.
func (q *queue) surplus() *waiter {
	largest := &q.classes[0]
	for i := range q.classes {
		if q.classes[i].Len() > largest.Len() {
			largest = &q.classes[i]
		}
	}
	return largest.Front().Value.(*waiter)
}
