package relay

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A program that does not know the secret gets nothing from the relay; the adapter gets a connection, or the reason for
// none.
func TestRelayAsksForTheSecret(t *testing.T) {
	relay, err := New()
	if err != nil {
		t.Fatal(err)
	}
	defer relay.Close()
	linked := make(chan string, 1)
	relay.Start(func(_ context.Context, member string) (net.Conn, error) {
		if member != "n2" {
			return nil, errors.New(member + " is not a member")
		}
		linked <- member
		near, far := net.Pipe()
		go func() { _, _ = fmt.Fprintln(far, "hello"); _ = far.Close() }()
		return near, nil
	})
	address, secret, _ := strings.Cut(relay.Setting(), " ")
	for _, test := range []struct{ line, want string }{
		{"guess dial n2", ""}, {" dial n2", ""}, {strings.Repeat("x", 2*maxLine), ""},
		{secret + " dial n9", "n9 is not a member"}, {secret + " dial n2", answerReady},
	} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		if _, err := fmt.Fprintln(conn, test.line); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadLine(conn); got != test.want || (err != nil) != (test.want == "") {
			t.Errorf("%.20q: %q %v, want %q", test.line, got, err, test.want)
		}
		if test.want == answerReady {
			if got, err := ReadLine(conn); got != "hello" {
				t.Errorf("the other member says %q, %v", got, err)
			}
		}
		_ = conn.Close()
	}
	if len(linked) != 1 {
		t.Error("a program without the secret has reached a member")
	}
}

// pipeRoute connects an adapter to a link, in the direction of a request. The channel is closed when the relay has let go.
func pipeRoute(t *testing.T, request string, link net.Conn) (r *Relay, adapter net.Conn, ended <-chan struct{}) {
	t.Helper()
	r = NewOn(nil)
	adapter, accepted := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.handle(accepted, func(context.Context, string) (net.Conn, error) { return link, nil })
		if request == requestWait {
			r.Serve(link)
		}
	}()
	t.Cleanup(func() { r.cancel(); <-done })
	_, _ = fmt.Fprintln(adapter, r.secret, request) // the read reports a failure
	if answer, err := ReadLine(adapter); answer != answerReady {
		t.Fatalf("the relay answers %q, %v", answer, err)
	}
	return r, adapter, done
}

// A member takes a long transfer at 1 Mbit/s, and only pings meanwhile. It then freezes in the middle of a message, so that
// the relay's write blocks, and nats-server gives up the route.
func TestRouteOutlastsASlowMemberAndEndsWithASilentOne(t *testing.T) {
	for _, request := range []string{requestDial + "n2", requestWait} {
		synctest.Test(t, func(t *testing.T) {
			link, member := net.Pipe()
			_, adapter, ended := pipeRoute(t, request, link)
			go func() { _, _ = io.Copy(io.Discard, adapter) }()
			go func() { _, _ = adapter.Write(make([]byte, 10_000_000)) }()
			for range 30 {
				time.Sleep(2 * time.Second)
				_, pingErr := fmt.Fprintln(member, "PING")
				if _, err := io.ReadFull(member, make([]byte, 250_000)); pingErr != nil || err != nil {
					t.Fatalf("%s: the slow transfer has ended: %v, %v", request, pingErr, err)
				}
			}
			time.Sleep(8 * time.Second)
			_ = adapter.Close()
			select {
			case <-ended:
			case <-time.After(3 * time.Second):
				t.Errorf("%s: the relay still waits for the silent member", request)
			}
		})
	}
}

// The member has no room for the last message of TLS.
func TestRelayClosesWithoutWaitingForASilentMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, key, _ := ed25519.GenerateKey(nil) // never fails
		certificate, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), public, key)
		if err != nil {
			t.Fatal(err)
		}
		near, far := net.Pipe()
		member := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}})
		go func() { _, _ = fmt.Fprintln(member, "PING") }()
		r, adapter, ended := pipeRoute(t, requestDial+"n2", tls.Client(near, &tls.Config{InsecureSkipVerify: true}))
		if line, err := ReadLine(adapter); line != "PING" {
			t.Fatalf("the member says %q, %v", line, err)
		}
		began := time.Now()
		r.cancel()
		<-ended
		if took := time.Since(began); took > 0 {
			t.Errorf("the relay has waited for %v", took)
		}
	})
}
