package nats

import (
	"io"
	"strings"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

func TestTypedURLGetsOnlyATypedLogin(t *testing.T) {
	ns, err := natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, Username: "ann", Password: "secret", AuthTimeout: 60, NoSigs: true, NoLog: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	ns.Start()
	t.Cleanup(func() { ns.Shutdown(); ns.WaitForShutdown() })
	if !ns.ReadyForConnections(time.Minute) {
		t.Fatal("NATS server does not serve")
	}
	url := " --url " + ns.ClientURL()
	for _, test := range []struct {
		profile, variable, args string
		logsIn                  bool
	}{
		{"user: ann:secret", "", "", true},
		{"nats-login: ann:secret", "", "", true},
		{"", "ann:secret", "", true},
		{"user: ann:secret", "", url, false},
		{"nats-login: ann:secret", "", url, true},
		{"", "ann:secret", url, false},
		{"nats-login: ben:other", "", url + " --user ann:secret", true},
		{"nats-login: ben:other", "ann:secret", "", true},
		{"user: ben:other", "", url + " --login ann:secret", true},
	} {
		t.Setenv("GROVE_USER", test.variable)
		var server target
		env, flags := cli.NewEnv(strings.NewReader(""), io.Discard, io.Discard), pflag.NewFlagSet("", pflag.ContinueOnError)
		env.AddFlags(flags)
		server.addFlags(flags)
		profile := clitest.TempFile(t, "timeout: 1m\nnats-url: "+ns.ClientURL()+"\n"+test.profile)
		if err := flags.Parse(append(strings.Fields(test.args), "--profile", profile)); err != nil {
			t.Fatal(err)
		}
		env.LoadSettings(flags)
		conn, err := connect(t.Context(), env.Conn, server)
		if err == nil {
			conn.Close()
		}
		if (err == nil) != test.logsIn || err != nil && !strings.Contains(err.Error(), "add --login") {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
