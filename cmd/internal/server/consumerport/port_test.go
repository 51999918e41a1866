package consumerport

import (
	"encoding/json"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/server/dialback"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// Connections without the secret learn nothing and delay no listing, and the port keeps only a few of them.
func TestStrangersDelayNoListing(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ctx := networktest.Context(t)
		port, err := Open(ctx)
		if err != nil {
			t.Fatal(err)
		}
		defer port.Close()
		address, secret, _ := strings.Cut(strings.TrimPrefix(port.Variable(), variable+"="), " ")
		connect := func(greeting string) net.Conn {
			conn, err := network.Dial(ctx, address, nil)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			if greeting != "" {
				_, _ = io.WriteString(conn, greeting) // otherwise the listing fails
			}
			synctest.Wait()
			return conn
		}
		begun, oldest := time.Now(), connect("")
		_ = connect(secret).Close() // a process that has ended
		frontend := connect(secret)
		wrong := connect(strings.Repeat("x", len(secret)))
		for range 2 * dialback.MaxGreetings {
			connect("")
		}
		go func() { // it ends with the connection
			var asked json.RawMessage
			_ = json.NewDecoder(frontend).Decode(&asked)
			_, _ = frontend.Write(asked)
		}()
		got, err := port.List(ctx, false, []string{"ann"}, []int64{7})
		if string(got) != `{"All":false,"Accounts":["ann"],"Streams":[7]}` || err != nil {
			t.Errorf("the listing: %s, %v", got, err)
		}
		for _, stranger := range []net.Conn{oldest, wrong} {
			if learned, _ := io.ReadAll(stranger); len(learned) > 0 {
				t.Errorf("a stranger has read %q", learned)
			}
		}
		if waited := time.Since(begun); waited >= dialback.GreetingTimeout {
			t.Errorf("the strangers have cost %v", waited)
		}
		if got, err := port.List(ctx, true, nil, nil); err == nil {
			t.Errorf("without a frontend: %s", got)
		}
	})
}
