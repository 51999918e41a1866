package nats

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

// natsServer starts a NATS server without JetStream. A client without a login may do everything.
func natsServer(t *testing.T, users ...*natsserver.User) (url string, conn *nats.Conn) {
	t.Helper()
	ns, err := natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoSigs: true, NoLog: true,
		Users: append(users, &natsserver.User{Username: "anyone"}), NoAuthUser: "anyone",
	})
	if err != nil {
		t.Fatal(err)
	}
	ns.Start()
	t.Cleanup(func() { ns.Shutdown(); ns.WaitForShutdown() })
	if !ns.ReadyForConnections(time.Minute) {
		t.Fatal("NATS server does not serve")
	}
	conn, err = nats.Connect(ns.ClientURL(), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return ns.ClientURL(), conn
}

func change(zxid int) *nats.Msg {
	msg := nats.NewMsg(fmt.Sprintf("grove.created.n%d", zxid))
	msg.Header.Set("Grove-Zxid", fmt.Sprint(zxid))
	msg.Header.Set("Grove-Path", fmt.Sprintf("/n%d", zxid))
	msg.Data = []byte(fmt.Sprintf("é%d\n", zxid))
	return msg
}

// natsTail runs 'grove nats tail' and returns its standard output.
func natsTail(ctx context.Context, stderr io.Writer, args ...string) (string, error) {
	return clitest.Run(ctx, Commands, stderr, append([]string{"nats", "tail", "--timeout", "1m"}, args...)...)
}

// notify calls a function at the first write.
type notify struct {
	once sync.Once
	call func()
}

func (n *notify) Write(p []byte) (int, error) {
	n.once.Do(n.call)
	return len(p), nil
}

func TestNatsTailListens(t *testing.T) {
	url, conn := natsServer(t)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	publish := func() {
		if err := conn.PublishMsg(change(9)); err != nil {
			t.Error(err)
		}
	}
	got, err := natsTail(ctx, &notify{call: publish}, "--url", url, "-n", "1")
	if want := "grove.created.n9 zxid=0x9 path=/n9 \"é9\\n\"\n"; err != nil || got != want {
		t.Errorf("%q %v, want %q", got, err, want)
	}
	for _, args := range [][]string{{"--url", url}, {"--url", url, "--from", "10"}} { // interrupted while it waits
		ctx, stop := context.WithCancel(t.Context())
		if got, err := natsTail(ctx, &notify{call: stop}, args...); got != "" || err != nil {
			t.Errorf("%q, interrupted: %q %v", args, got, err)
		}
		stop()
	}
}

func TestNatsTailRefuses(t *testing.T) {
	url, _ := natsServer(t)
	for want, args := range map[string][]string{
		"is neither a zxid": {"--from", "soon"},
		"is negative":       {"-n", "-1"},
		"usage:":            {"a", "b"},
		"connect to":        {"--url", "nats://127.0.0.1:1"},
		"no NATS subject":   {"--url", url, "a..b"},
	} {
		if _, err := natsTail(t.Context(), io.Discard, args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
	}
}
