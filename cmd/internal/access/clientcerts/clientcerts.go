// Package clientcerts remembers which certificates the clients of a port use, to warn before a certificate expires.
//
// The record is not replicated, and begins again with its process. A frontend reports its record as metrics. The package has
// no goroutines, and one lock for each [Record].
package clientcerts

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

const (
	day = 24 * time.Hour

	recentUse     = 25 * time.Hour // as for a token, it covers a daily job
	shortLifetime = 25 * time.Hour // a program renews a certificate that lasts less, and may date it back a little

	// The warning takes the last quarter of a certificate's lifetime, within these limits.
	shortestNotice, longestNotice = 3 * day, 30 * day

	maxRecorded = 1000 // certificates; those that expire last make room
	maxReported = 50
	maxSubject  = 128 // bytes, as in the label of a frontend's metric
)

// Certificate describes a client's certificate that is in use and expires soon.
type Certificate struct {
	Subject string    `json:"subject,omitempty"`
	Expires time.Time `json:"expires"`
}

// Record holds the certificates in use. The zero value is ready, and many goroutines may use it.
type Record struct {
	mu   sync.Mutex // guards uses and its items
	uses []*use     // the earliest expiry first
}

type use struct {
	Certificate
	notice      time.Duration
	first, last time.Time         // handshakes
	seen        time.Time         // the last time at which it had a connection
	sockets     []syscall.RawConn // of its connections; some may be closed
}

// Watch makes the configuration for one handshake record the client's certificate, if it verifies one.
func (r *Record) Watch(hello *tls.ClientHelloInfo, config *tls.Config) {
	conn := hello.Conn
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.VerifiedChains) > 0 {
			r.note(state.VerifiedChains[0], conn)
		}
		return nil
	}
}

func (r *Record) note(chain []*x509.Certificate, conn net.Conn) {
	// The last item of a chain is the authority, which has a separate warning.
	next := slices.MinFunc(chain[:max(len(chain)-1, 1)], func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	lifetime, now := next.NotAfter.Sub(next.NotBefore), time.Now()
	if lifetime < shortLifetime {
		return
	}
	subject := zookeeper.Subject(chain[0].RawSubject)
	c := Certificate{string([]rune(subject[:min(len(subject), maxSubject-8)])), next.NotAfter.UTC()} // a cut letter grows
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.uses, func(u *use) bool { return u.Certificate == c || u.Expires.After(c.Expires) })
	if i < 0 {
		i = len(r.uses)
	}
	if i == len(r.uses) || r.uses[i].Certificate != c {
		r.uses = slices.Insert(r.uses, i, &use{Certificate: c, notice: min(max(lifetime/4, shortestNotice), longestNotice), first: now})
	}
	u := r.uses[i]
	u.last, u.seen = now, now
	if len(u.sockets) == cap(u.sockets) { // the spare room keeps these scans rare
		u.sockets = slices.DeleteFunc(u.sockets, isClosed)
		u.sockets = slices.Grow(u.sockets, len(u.sockets))
	}
	if socket := socketOf(conn); socket != nil {
		u.sockets = append(u.sockets, socket)
	}
	if len(r.uses) > maxRecorded {
		r.uses = slices.DeleteFunc(r.uses, func(u *use) bool { return now.Sub(u.seen) > recentUse && !u.isConnected(now) })
		r.uses = slices.Delete(r.uses, min(len(r.uses), maxRecorded), len(r.uses))
	}
}

// socketOf returns the socket below a connection, or nil.
func socketOf(conn net.Conn) (socket syscall.RawConn) {
	switch c := conn.(type) {
	case interface{ NetConn() net.Conn }:
		return socketOf(c.NetConn())
	case syscall.Conn:
		socket, _ = c.SyscallConn() // without it, only the handshake counts
	}
	return socket
}

func isClosed(socket syscall.RawConn) bool { return socket.Control(func(uintptr) {}) != nil }

// isConnected reports whether a connection is open, and then notes the time.
func (u *use) isConnected(now time.Time) bool {
	if u.sockets = slices.DeleteFunc(u.sockets, isClosed); len(u.sockets) > 0 {
		u.seen = now
	}
	return len(u.sockets) > 0
}

// Expiring returns the first certificates in use that expire soon, one for each subject. It leaves out a certificate
// without a connection if its subject has changed to a later certificate since its last handshake.
func (r *Record) Expiring() (list []Certificate) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.uses = slices.DeleteFunc(r.uses, func(u *use) bool { return !u.isConnected(now) && now.Sub(u.seen) > recentUse })
	for i, u := range r.uses {
		replaces := func(next *use) bool { return next.Subject == u.Subject && next.first.After(u.last) }
		if len(list) < maxReported && u.Expires.Sub(now) < u.notice && (len(u.sockets) > 0 || !slices.ContainsFunc(r.uses[i+1:], replaces)) &&
			!slices.ContainsFunc(list, func(c Certificate) bool { return c.Subject == u.Subject }) {
			list = append(list, u.Certificate)
		}
	}
	return list
}

// Metrics implements sdk.Meter. It returns the result of Expiring.
func (r *Record) Metrics() (metrics []sdk.Metric) {
	for _, c := range r.Expiring() {
		metrics = append(metrics, sdk.Metric{
			Name: plugins.CertificateMetric, Labels: map[string]string{"subject": c.Subject}, Value: float64(c.Expires.Unix()),
		})
	}
	return metrics
}

// With adds to the result of Expiring what the frontends report. The earliest certificate is first.
func (r *Record) With(reported map[string][]sdk.Metric) []Certificate {
	list := r.Expiring()
	for _, metrics := range reported {
		for _, m := range metrics {
			if m.Name == plugins.CertificateMetric {
				list = append(list, Certificate{m.Labels["subject"], time.Unix(int64(m.Value), 0).UTC()})
			}
		}
	}
	slices.SortFunc(list, func(a, b Certificate) int { return a.Expires.Compare(b.Expires) })
	return list
}
