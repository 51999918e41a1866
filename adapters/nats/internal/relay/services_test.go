package relay

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// The server reaches each service of the newest adapter. Connections without the secret learn nothing and delay nothing, and
// the relay keeps only a few of them.
func TestServicesShareThePortWithStrangers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		r := NewOn(simtest.Listen(t))
		defer r.Close()
		r.Start(nil)
		address, secret, _ := strings.Cut(r.Setting(), " ")
		connect := func(line string) net.Conn {
			conn := simtest.Dial(t, address)
			t.Cleanup(func() { _ = conn.Close() })
			if line != "" {
				_, _ = fmt.Fprintln(conn, line) // otherwise Take fails
			}
			synctest.Wait()
			return conn
		}
		begun := time.Now()
		want := map[net.Conn]string{connect(""): "", connect(secret + " " + Consumers): ""} // the second is of an earlier adapter
		services := []string{Consumers, Profiles, requestWait}
		for _, service := range services {
			want[connect(secret+" "+service)] = "ready\n" + service
		}
		want[connect("guess "+Consumers)] = ""
		want[connect(secret+" weather")] = "the request is unknown\n"
		for range 2 * maxGreetings {
			connect("")
		}
		for _, service := range services {
			conn, err := r.Take(t.Context(), service)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.WriteString(conn, service) // the reader notices a failure
			_ = conn.Close()
		}
		for conn, text := range want {
			if got, _ := io.ReadAll(conn); string(got) != text {
				t.Errorf("a connection has read %q, want %q", got, text)
			}
		}
		if err := r.Close(); err != nil || time.Since(begun) >= Timeout {
			t.Errorf("the strangers have cost %v; error %v", time.Since(begun), err)
		}
		if _, err := r.Take(t.Context(), Consumers); err == nil {
			t.Error("a closed relay has a connection")
		}
	})
}
