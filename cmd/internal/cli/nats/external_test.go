package nats

import (
	"encoding/pem"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

func TestOnlyThePublishersServersAndLoopbackMayLackTLS(t *testing.T) {
	for servers, want := range map[string]bool{
		"a:4222,nats://ann:secret@b:5222": true, "localhost:9": true,
		"c:4222": false, "b:4222": false, "a:4222,c:4222": false, "tls://a:4222": false, "tls://localhost": false,
	} {
		list := strings.Split(servers, ",")
		if got := mayLackTLS(list, "nats://a,nats://b:5222"); got != want {
			t.Errorf("%s: got %v, want %v", servers, got, want)
		}
		if mayLackTLS(list, "nats://a,tls://b:5222") {
			t.Errorf("%s may lack TLS although the publisher requires it", servers)
		}
	}
}

func TestTypedCARequiresTLSOfAnExternalServer(t *testing.T) {
	ns, err := natsserver.NewServer(&natsserver.Options{Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	ns.Start()
	t.Cleanup(func() { ns.Shutdown(); ns.WaitForShutdown() })
	if !ns.ReadyForConnections(time.Minute) {
		t.Fatal("NATS server does not serve")
	}
	withCertificate := httptest.NewTLSServer(nil)
	withCertificate.Close()
	ca := clitest.TempFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: withCertificate.Certificate().Raw})))
	for args, want := range map[string]error{"": nil, "--tls-ca " + ca: nats.ErrSecureConnWanted} {
		env, flags := cli.NewEnv(strings.NewReader(""), io.Discard, io.Discard), pflag.NewFlagSet("", pflag.ContinueOnError)
		env.AddFlags(flags)
		if err := flags.Parse(append(strings.Fields(args), "--profile", clitest.TempFile(t, "tls-ca: "+ca))); err != nil {
			t.Fatal(err)
		}
		env.LoadSettings(flags)
		conn, err := target{}.dialExternal(env.Conn, ns.ClientURL(), []nats.Option{nats.Timeout(time.Minute)})
		conn.Close()
		if !errors.Is(err, want) {
			t.Errorf("with %q: got %v, want %v", args, err, want)
		}
	}
}
