package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
)

// sampleArgs has the arguments of the commands for which those in the usage line do not do. ADDRESS stands for the server.
var sampleArgs = map[string]string{
	"backup restore":    "backup --path /a",
	"bench":             "get",
	"can":               "ann read /a",
	"cp":                "/a /b",
	"diff":              "/a 0 1",
	"etcd copy":         "https://ADDRESS https://ADDRESS --from-ca ca.pem",
	"import":            "export.yaml",
	"lock":              "/a -- true",
	"logout":            "--token t",
	"migrate start":     "--from 127.0.0.1:1",
	"multi":             "multi.json",
	"mv":                "/a /b",
	"nats status":       "--url nats://ADDRESS",
	"nats tail":         "--url nats://ADDRESS",
	"quota set":         "/a --nodes 1",
	"role grant":        "a /a:r",
	"role revoke":       "a /a",
	"rollback":          "/a --to 0",
	"setacl":            "/a world:anyone:r",
	"space set":         "a --weight 1",
	"validator replay":  "a",
	"validator scan":    "a",
	"user import":       "users",
	"validator install": "a --path /a --format json --cel new.a>0",
	"validator mode":    "a audit",
	"validator upgrade": "a --cel new.a>0",

	"nats consumer list":   "--url nats://ADDRESS",
	"nats consumer remove": "a --url nats://ADDRESS",
	"nats consumer seek":   "a --skip --url nats://ADDRESS",
}

// commandLines returns a valid command line for each command that does more than print its help, by the command's name.
func commandLines(cmd *cobra.Command, lines map[string]string) map[string]string {
	for _, child := range cmd.Commands() {
		commandLines(child, lines)
	}
	name := strings.TrimPrefix(cmd.CommandPath(), "grove ")
	if cmd.HasSubCommands() && cmd.Use == cmd.Name() || cmd.DisableFlagParsing || name == serveName { // serve refuses all shared flags
		return lines
	}
	args, ok := sampleArgs[name]
	if !ok {
		required := regexp.MustCompile(`\[.*|\.\.\.`).ReplaceAllString(strings.TrimPrefix(cmd.Use, cmd.Name()), "")
		args = strings.ToLower(strings.NewReplacer("PATH", "/a", "HOST:PORT", "127.0.0.1:1", "IDENTITY", "sasl:a").Replace(required))
	}
	lines[name] = name + " " + args
	return lines
}

// refusal returns the error of a command line before the command itself runs, and the warnings.
func refusal(t *testing.T, line string) (warnings string, err error) {
	var stderr strings.Builder
	root := newRoot(cli.NewEnv(nil, io.Discard, &stderr))
	cmd, args, err := root.Find(strings.Fields(line))
	if err != nil {
		t.Fatal(err)
	}
	cmd.FParseErrWhitelist.UnknownFlags = true
	if err := cmd.ParseFlags(args); err != nil {
		t.Fatal(line, err)
	}
	err = root.PersistentPreRunE(cmd, nil)
	return stderr.String(), err
}

// obstacles are what a command with --retry may find at the address of its server.
var obstacles = []struct {
	name  string
	serve func(conn net.Conn, stranger *tls.Config) // nil: nobody listens
	waits bool
}{
	{"nothing", nil, true},
	{"proxy", func(conn net.Conn, _ *tls.Config) { _, _ = conn.Read(make([]byte, 1<<16)) }, true},
	{"certificate", func(conn net.Conn, stranger *tls.Config) { _ = tls.Server(conn, stranger).Handshake() }, false},
}

// TestEveryCommandObeysOrRefusesRetry runs each command with TLS against a server that is down, a proxy in front of such a
// server, and a server with a bad certificate. A new command waits through cli.Env, or belongs into the list serverless.
func TestEveryCommandObeysOrRefusesRetry(t *testing.T) {
	t.Chdir(t.TempDir())
	clitest.WriteFile(t, ".", "users", "ann:secret\n")
	clitest.WriteFile(t, ".", "dir/a.rule.yaml", "paths: [/a]\nformat: json\ncel: new.a > 0\n")
	simulate(t, writeSamples)
	for name, line := range commandLines(newRoot(cli.NewEnv(nil, io.Discard, io.Discard)), map[string]string{}) {
		warnings, err := refusal(t, strings.Replace(line, name, name+" --retry", 1))
		if err != nil && !strings.HasPrefix(err.Error(), name+" does not take --retry: ") {
			t.Errorf("%s: %v", line, err)
		}
		if err != nil || strings.Contains(warnings, name+" needs no --retry: ") {
			continue
		}
		for _, obstacle := range obstacles {
			if name == "backup follow" && !obstacle.waits { // it reports every failure of a connection, and never gives up
				continue
			}
			story := func(t *testing.T) { meetObstacle(t, name, line, obstacle.serve, obstacle.waits) }
			t.Run(name+"/"+obstacle.name, func(t *testing.T) {
				if strings.Contains(line, "ADDRESS") { // the clients of NATS and etcd need real sockets
					story(t)
				} else {
					simulate(t, story)
				}
			})
		}
	}
}

// writeSamples writes the files that commands read before they connect.
func writeSamples(t *testing.T) {
	server := newEnsembleWith(t, func(string) []string { return []string{"--auth.super", "digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs="} }).leader().zookeeper
	for _, line := range []string{"create /a", "backup save backup", "export /a"} {
		out, errs, status := runGrove(t, append(strings.Fields(line), "--server", server, "--auth", "super:admin")...)
		if status != 0 {
			t.Fatal(line, errs)
		}
		clitest.WriteFile(t, ".", "export.yaml", out)
		clitest.WriteFile(t, ".", "multi.json", `{"ops": [{"op": "check", "path": "/"}]}`)
	}
}

// meetObstacle runs a command with --retry, and checks that it waits for the whole timeout, or else ends before it.
func meetObstacle(t *testing.T, name, line string, serve func(net.Conn, *tls.Config), waits bool) {
	ctx, address, timeout := t.Context(), freeAddress(t), 4*time.Second
	if isSimulated(t) {
		ctx = networktest.Context(t)
	} else if timeout = time.Second; !waits {
		timeout = 2 * time.Minute
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	pair(t, ".", "ca")
	pair(t, ".", "stranger")
	stranger, err := tls.LoadX509KeyPair("stranger.pem", "stranger.key")
	if err != nil {
		t.Fatal(err)
	}
	if serve != nil {
		listener, err := network.Listen(ctx, address)
		if err != nil {
			t.Fatal(err)
		}
		var serving sync.WaitGroup
		defer serving.Wait()
		defer listener.Close()
		serving.Go(func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				if strings.HasPrefix(name, "nats") {
					fmt.Fprint(conn, `INFO {"tls_required":true}`+"\r\n")
				}
				serve(conn, &tls.Config{Certificates: []tls.Certificate{stranger}})
				conn.Close()
			}
		})
	}
	flags := fmt.Sprintf("%s --retry --timeout %v --server ADDRESS --tls-ca ca.pem", name, timeout)
	if name == "etcd copy" { // it has its own flags for TLS
		flags = strings.TrimSuffix(flags, " --tls-ca ca.pem")
	}
	lines := []string{strings.Replace(line, name, flags, 1)}
	if isSimulated(t) && name != "backup follow" {
		lines = append(lines, strings.Replace(line, name, flags+" --admin https://ADDRESS", 1))
	}
	for _, line := range lines {
		var said logBuffer
		began := time.Now()
		status := run(ctx, strings.Fields(strings.ReplaceAll(line, "ADDRESS", address)), strings.NewReader(""), io.Discard, &said)
		took, text := time.Since(began), said.text.String()
		switch {
		case status == cli.ExitOK || status == cli.ExitUsage:
			t.Errorf("grove %s: status %d; does the command need an entry in sampleArgs or serverless? %s", line, status, text)
		case waits && took < timeout*9/10:
			t.Errorf("grove %s gives up after %v: %s", line, took, text)
		case waits && isSimulated(t) && took > timeout*11/10 && name != "backup follow":
			t.Errorf("grove %s goes on for %v: %s", line, took, text)
		case !waits && (took > timeout/2 || !strings.Contains(text, "certificate")):
			t.Errorf("grove %s takes %v to say: %s", line, took, text)
		}
	}
}

// TestCommandsAwaitACluster: commands that start long before their cluster, whose members start one by one, succeed.
func TestCommandsAwaitACluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		pair(t, dir, "server")
		certificate := filepath.Join(dir, "server.pem")
		secure := map[string]string{"n1": freeAddress(t), "n2": freeAddress(t), "n3": freeAddress(t)}
		e := newEnsembleWith(t, func(id string) []string {
			return []string{"--listen.zookeeper_tls", secure[id], "--tls.certificate", certificate, "--tls.key", filepath.Join(dir, "server.key")}
		})
		e.leader()
		for _, s := range e.servers {
			e.kill(s)
		}
		var commands sync.WaitGroup
		for _, line := range []string{"wait /", "ready", "doctor", "validator status", "top --once", "member list", "bench get --count 1 --keys 1"} {
			commands.Go(func() {
				args := append(strings.Fields(line), "--retry", "--timeout", "1m", "--server", secure["n1"], "--tls-ca", certificate)
				if out, errs, status := runGrove(t, args...); status != 0 && (line != "doctor" || strings.Contains(out, "no leader") || status < 3) {
					t.Errorf("%s: status %d: %s%s", line, status, out, errs)
				}
			})
		}
		for _, s := range e.servers[:2] {
			time.Sleep(10 * time.Second)
			e.start(s)
		}
		commands.Wait()
	})
}
