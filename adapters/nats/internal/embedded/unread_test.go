package embedded

import (
	"bufio"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestOnlyTheClientThatDoesNotReadIsDisconnected(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		deaf := simtest.Dial(t, s.NATS.Addr().String())
		defer deaf.Close()
		fmt.Fprint(deaf, "CONNECT {\"verbose\":false}\r\nSUB news 1\r\nPING\r\n")
		for lines := bufio.NewScanner(deaf); lines.Scan() && lines.Text() != "PONG"; {
		}
		good, err := natstest.Connect(s.NATS.ClientURL(), nats.NoReconnect(), nats.Timeout(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		defer good.Close()
		var backlogs map[uint64]backlog
		now := time.Now()
		for sent := 0; s.NATS.NumClients() == 2; sent++ { // the kernel takes the first megabytes
			if sent == 60 {
				t.Fatal("the client is still connected")
			}
			if sent >= 16 { // until then no time passes, so it is a burst
				now = now.Add(unreadPatience)
			}
			_, _ = good.Publish("news", make([]byte, 1<<20)), good.FlushTimeout(time.Minute)
			if backlogs = s.dropUnread(1<<20, backlogs, now); sent < 16 && s.NATS.NumClients() < 2 {
				t.Fatal("a burst has disconnected the client")
			}
		}
		var looks unreadLooks
		for i := range maxSkippedLooks + 2 {
			if due := looks.isDue(s.sentBytes()); due != (i == 0 || i > maxSkippedLooks) {
				t.Errorf("look %d after these messages is due: %t", i, due)
			}
		}
		if err := good.FlushTimeout(time.Minute); err != nil {
			t.Errorf("the client that reads: %v", err)
		}
	})
}

func TestTheSubscriptionsOfAConnectionAreLimited(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		s, err := Start(Config{Listen: "127.0.0.1:0", Subject: "grove"}, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		conn := simtest.Dial(t, s.NATS.Addr().String())
		defer conn.Close()
		text := []byte("CONNECT {\"verbose\":false}\r\n")
		for i := range maxSubscriptions + 1 {
			text = fmt.Appendf(text, "SUB news %d\r\n", i)
		}
		fmt.Fprintf(conn, "%sPING\r\n", text)
		lines := bufio.NewScanner(conn)
		for lines.Scan() && lines.Text() != "PONG" && !strings.HasPrefix(lines.Text(), "-ERR") {
		}
		if !strings.Contains(lines.Text(), "maximum subscriptions exceeded") {
			t.Errorf("the server answers %q", lines.Text())
		}
	})
}
