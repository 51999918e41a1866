package clientcerts

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

type rawSocket struct {
	syscall.RawConn
	closed bool
}

func (s *rawSocket) Control(func(uintptr)) error {
	if s.closed {
		return net.ErrClosed
	}
	return nil
}

type connection struct {
	net.Conn
	socket *rawSocket
}

func (c connection) SyscallConn() (syscall.RawConn, error) { return c.socket, nil }

func issue(name string, lifetime time.Duration) *x509.Certificate {
	subject, _ := asn1.Marshal(pkix.Name{CommonName: name}.ToRDNSequence())
	return &x509.Certificate{RawSubject: subject, NotBefore: time.Now(), NotAfter: time.Now().Add(lifetime)}
}

// connect shakes hands a second after the last event.
func connect(r *Record, chain ...*x509.Certificate) (disconnect func()) {
	time.Sleep(time.Second)
	config, conn := new(tls.Config), connection{socket: new(rawSocket)}
	r.Watch(&tls.ClientHelloInfo{Conn: conn}, config)
	_ = config.VerifyConnection(tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{append(chain, issue("CA", 2*day))}})
	return func() { conn.socket.closed = true }
}

func expect(t *testing.T, r *Record, want ...string) {
	t.Helper()
	var got []string
	for _, c := range r.Expiring() {
		got = append(got, strings.TrimPrefix(c.Subject, "CN="))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestConnectionOfAYearCountsAsUse(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		r := new(Record)
		disconnect := connect(r, issue("billing", 365*day))
		connect(r, issue("gone", 365*day))()
		time.Sleep(334 * day)
		expect(t, r)
		time.Sleep(2 * day)
		expect(t, r, "billing")
		time.Sleep(30 * day) // it has expired, and the client is locked out when it reconnects
		expect(t, r, "billing")
		disconnect()
		time.Sleep(day)
		expect(t, r, "billing")
		time.Sleep(2 * time.Hour)
		expect(t, r)
	})
}

func TestNoticeFollowsTheLifetime(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		r := new(Record)
		connect(r, issue("daily", day+time.Minute))
		connect(r, issue("weekly", 7*day))
		connect(r, issue("of an intermediate", 365*day), issue("intermediate", 40*day))
		time.Sleep(3 * day)
		expect(t, r)
		time.Sleep(day)
		expect(t, r, "weekly")
		time.Sleep(26 * day)
		expect(t, r, "weekly", "of an intermediate")
	})
}

func TestRenewalEndsTheWarningUnlessAHostWasForgotten(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		r, old, renewed := new(Record), issue("billing", 2*day), issue("billing", 365*day)
		disconnect := connect(r, old)
		connect(r, renewed)
		expect(t, r, "billing")
		disconnect()
		expect(t, r)
		connect(r, old)() // a nightly job
		connect(r, renewed)
		expect(t, r, "billing")
	})
}

func TestACrowdTakesBoundedMemory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		r := new(Record)
		for i := range maxRecorded + 100 {
			connect(r, issue(fmt.Sprint("host", i), 3*day))
		}
		script := issue("x"+strings.Repeat("订", 100), 2*day)
		for range 1000 {
			connect(r, script)()
		}
		if len(r.uses) != maxRecorded || cap(r.uses[0].sockets) > 8 {
			t.Errorf("%d certificates, and room for %d sockets", len(r.uses), cap(r.uses[0].sockets))
		}
		list := new(Record).With(map[string][]sdk.Metric{"nats": r.Metrics()})
		if first := list[0]; len(list) != maxReported || !first.Expires.Equal(script.NotAfter) || len(first.Subject) > maxSubject || !utf8.ValidString(first.Subject) {
			t.Errorf("%d are reported, first %v", len(list), first)
		}
	})
}
