package nodes

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// oneServer is a network that leads every connection to the server of a configuration.
type oneServer struct {
	network.Network
	config client.Config
}

func (n oneServer) DialContext(ctx context.Context, kind, _ string) (net.Conn, error) {
	return n.config.Dial(ctx, kind, n.config.Servers[0])
}

// startShell starts a server. The function runs a command, and checks its status and a part of its output or error.
func startShell(t *testing.T) (*clienttest.Server, func(line, stdin string, status int, text string)) {
	s := clienttest.Start(t)
	ctx := network.With(t.Context(), oneServer{config: s.Config("shell")})
	return s, func(line, stdin string, status int, text string) {
		t.Helper()
		out, err := clitest.RunWithInput(ctx, Commands, stdin, io.Discard, strings.Fields(line)...)
		if cli.ExitStatus(err) != status || !strings.Contains(fmt.Sprint(out, err), text) {
			t.Errorf("%s <%q: status %d, %q, %v; want %d, %q", line, stdin, cli.ExitStatus(err), out, err, status, text)
		}
	}
}

func TestAMarkerMakesARepeatSafe(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, run := startShell(t)
		const bill = `{"ops": [{"op": "create", "path": "/billed"}, {"op": "create", "path": "/i/", "mode": "sequential"}]}`
		run("multi -", bill, cli.ExitFailed, "ops[1]: /i/: node does not exist; nothing was changed")
		s.LoseReplies("shell", sdk.OpCreate)
		run("create /i", "", cli.ExitUnknown, "may have been applied")
		s.LoseReplies("shell", sdk.OpMulti)
		run("multi -", bill, cli.ExitUnknown, "may have been applied")
		run("multi -", bill, cli.ExitFailed, "ops[0]: /billed: ")
		run("create -s /i/", "", cli.ExitOK, "/i/0000000001")
	})
}

func TestInputOfMulti(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, run := startShell(t)
		const text = `{"ops": [{"op": "check", "path": "/a", "absent": true}, {"op": "put", "path": "/a/b", "data": "x"},` + "\r\n" +
			`{"op": "delete_tree", "path": "/a"}]}` + "\r\n"
		wide := strings.Join(strings.Split(text, ""), "\x00")
		for _, input := range []string{text, "\ufeff" + text, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide} {
			run("multi -", input, cli.ExitOK, "/a\n/a/b\n/a\n")
		}
		run("multi --json -", text, cli.ExitOK, `"dataLength"`)
		for input, cause := range map[string]string{
			"":          "not a whole JSON object",
			text + text: "not JSON",
			`{"ops": [{"op": "set", "path": "/a", "verison": 1}]}`: `"ops[0].verison" is not known`,
			`{}`: "the list ops is missing or empty",
			`{"ops": [{"op": "move", "path": "/a"}]}`: `"move" is none of`,
		} {
			run("multi -", input, cli.ExitFailed, cause)
		}
	})
}
