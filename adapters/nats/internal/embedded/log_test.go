//go:build slow

package embedded

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// noRoutes refuses each route, as the check of the password does with one that has closed.
type noRoutes struct{}

func (noRoutes) Check(server.ClientAuthentication) bool { return false }

// logLines gets each line of a log, and drops those for which it has no room.
type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	select {
	case l <- string(p):
	default:
	}
	return len(p), nil
}

func TestRefusedRouteOfAMemberIsNoError(t *testing.T) {
	for user, wantError := range map[string]bool{"grove": false, "other": true} {
		lines := make(logLines, 100)
		s, err := server.NewServer(&server.Options{
			Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, CustomRouterAuthentication: noRoutes{},
			Cluster: server.ClusterOpts{Name: "grove", Host: "127.0.0.1", Port: server.RANDOM_PORT},
		})
		noError(t, err)
		s.Start()
		defer s.Shutdown()
		if !s.ReadyForConnections(time.Minute) {
			t.Fatal("the server does not start")
		}
		s.SetLogger(&serverLog{log: slog.New(slog.NewTextHandler(lines, nil))}, false, false)
		conn, err := net.Dial("tcp", s.ClusterAddr().String())
		noError(t, err)
		_, err = fmt.Fprintf(conn, "CONNECT {\"user\": %q, \"pass\": \"a\"}\r\n", user)
		noError(t, errors.Join(err, conn.SetDeadline(time.Now().Add(time.Minute))))
		_, err = io.Copy(io.Discard, conn) // the server logs before it closes
		noError(t, errors.Join(err, conn.Close()))
		if logged := len(lines) > 0; logged != wantError {
			t.Errorf("the login of %s is logged: %v", user, logged)
		}
	}
}
