package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/cli/data"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// TestImportedEnsembleStarts imports the zoo.cfg of three servers and an observer, as the official image for Docker writes
// them: in its own file, each server has the address 0.0.0.0. The test starts the imported configurations unchanged.
func TestImportedEnsembleStarts(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		var peers, elections, clients []string
		for range 4 {
			peers, elections, clients = append(peers, port(t)), append(elections, port(t)), append(clients, port(t))
		}
		for id := 1; id <= 4; id++ {
			dir := t.TempDir()
			text := fmt.Sprintf("dataDir=DIR\nadmin.enableServer=false\nclientPort=%s\nclientPortAddress=127.0.0.1\n", clients[id-1])
			for i, peer := range peers {
				host, role := "127.0.0.1", "participant"
				if i+1 == id {
					host = "0.0.0.0"
				}
				if i == 3 {
					role = "observer"
				}
				text += fmt.Sprintf("server.%d=%s:%s:%s:%s\n", i+1, host, peer, elections[i], role)
			}
			clitest.WriteFile(t, dir, "zoo.cfg", text)
			clitest.WriteFile(t, dir, "myid", fmt.Sprint(id))
			startImported(t, dir, "-Xmx2g -Dzookeeper.maxCnxns=500")
		}
		last := "127.0.0.1:" + clients[3]
		ctx, cancel := context.WithTimeout(networktest.Context(t), time.Minute)
		defer cancel()
		var k *client.Client
		for k == nil {
			var err error
			if k, err = network.DialSession(ctx, client.Config{Servers: []string{last}}); err != nil {
				select {
				case <-ctx.Done():
					t.Fatal(err)
				case <-time.After(5 * time.Millisecond):
				}
			}
		}
		defer k.Close()
		if _, err := k.Create(ctx, "/through-the-observer", nil, sdk.ModePersistent, nil); err != nil {
			t.Error(err)
		}
	})
}

// port is a free one of 127.0.0.1.
func port(t *testing.T) string {
	t.Helper()
	_, port, err := net.SplitHostPort(freeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// startImported imports the zoo.cfg of a folder, with options of Java in one argument, and starts the server until the test
// ends.
func startImported(t *testing.T, dir, options string) {
	t.Helper()
	config := filepath.Join(dir, "grove.yaml")
	if _, errs, status := runGrove(t, "config", "import", filepath.Join(dir, "zoo.cfg"), options, "-o", config); status != 0 {
		t.Fatal(errs)
	}
	var log logBuffer
	kill := startSimulated(t, []string{"serve", "--config", config}, &log)
	t.Cleanup(func() {
		kill()
		if t.Failed() {
			text, _ := os.ReadFile(config)
			t.Logf("%s\n%s", text, log.text.String())
		}
	})
}

// TestOnlyTLSIsServed: a zoo.cfg without clientPort becomes a server without a plain port.
func TestOnlyTLSIsServed(t *testing.T) {
	var out, errs bytes.Buffer
	dir := t.TempDir()
	clitest.WriteFile(t, dir, "zoo.cfg", "dataDir=DIR\nsecureClientPort=2281\nssl.keyStore.location=server.pem\nssl.trustStore.location=ca.pem\n")
	if status := run(t.Context(), []string{"config", "import", filepath.Join(dir, "zoo.cfg")}, nil, &out, &errs); status != cli.ExitOK {
		t.Fatal(status, errs.String())
	}
	cfg, err := config.Load(config.Sources{File: clitest.TempFile(t, out.String())})
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Listen.ZooKeeper != "" || cfg.Listen.ZooKeeperTLS != ":2281" || cfg.TLS.ClientAuth != "need" {
		t.Errorf("%+v, client_auth %s", cfg.Listen, cfg.TLS.ClientAuth)
	}
}

// TestJavaFlags: what SERVER_JVMFLAGS can have is told from the flags of the command.
func TestJavaFlags(t *testing.T) {
	command := func(args ...string) []string { return append([]string{"config", "import"}, args...) }
	for _, c := range []struct{ args, want []string }{
		{command("a", "-Xmx2g", "-XX:+UseG1GC", "-Dx=y"), command("a", "--java-option=-Xmx2g", "--java-option=-XX:+UseG1GC", "-Dx=y")},
		{command("a", "-javaagent:/a.jar=80:/b", "-server", "-o", "b"), command("a", "--java-option=-javaagent:/a.jar=80:/b", "--java-option=-server", "-o", "b")},
		{command("--add-opens", "a/b=c", "--add-modules=d", "f"), command("--java-option=--add-opens a/b=c", "--java-option=--add-modules=d", "f")},
		{command("a", "-Xmx2g -Dx=y "), command("a", "--java-option=-Xmx2g", "-Dx=y")},
		{command("a", ""), command("a")},
		{command("a", "-Dx=y z"), command("a", "-Dx=y z")},
		{command("a", "--idd", "-x"), command("a", "--idd", "-x")},
		{[]string{"set", "/a", "-Xmx2g"}, []string{"set", "/a", "-Xmx2g"}},
		{[]string{"set", "/a", ""}, []string{"set", "/a", ""}},
	} {
		if got := data.RewriteJavaFlags(newRoot(cli.NewEnv(nil, nil, nil)), c.args); strings.Join(got, "|") != strings.Join(c.want, "|") {
			t.Errorf("%q: %q, want %q", c.args, got, c.want)
		}
	}
}

func TestServerLeavesTheFolderOfEtcdAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		clitest.WriteFile(t, dir, "member/snap/db", "")
		ctx, cancel := context.WithTimeout(networktest.Context(t), time.Minute)
		defer cancel()
		var log logBuffer
		status := run(ctx, []string{"serve", "--data.dir", dir, "--nats.enabled=false"}, nil, &log, &log)
		if status == cli.ExitOK || !strings.Contains(log.text.String(), "'grove etcd copy'") {
			t.Errorf("status %d: %s", status, log.text.String())
		}
		if out, _, _ := runGrove(t, "doctor", "--data", dir); !strings.Contains(out, "has the data of etcd") {
			t.Errorf("the doctor says %s", out)
		}
		if entries, err := os.ReadDir(dir); len(entries) != 1 {
			t.Errorf("the folder has %v: %v", entries, err)
		}
	})
}
