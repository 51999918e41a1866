package relay

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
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
	}, func() error { return errors.New("not\nyet") })
	address, secret, _ := strings.Cut(relay.Setting(), " ")
	for _, test := range []struct{ line, want string }{
		{"guess dial n2", ""}, {" dial n2", ""}, {strings.Repeat("x", 2*maxLine), ""},
		{secret + " form", "not yet"}, {secret + " dial n9", "n9 is not a member"}, {secret + " dial n2", answerReady},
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
