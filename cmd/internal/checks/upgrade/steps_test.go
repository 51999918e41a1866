//go:build upgrade

package upgrade

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// awaitFindings waits until the findings of this version's doctor match all patterns. They must not match a pattern that
// begins with an exclamation mark.
func (s *server) awaitFindings(flags []string, patterns ...string) {
	s.t.Helper()
	succeeds(s.t, fmt.Sprintf("doctor says %q", patterns), func(context.Context) error {
		report, err := s.try(thisVersion(s.t), append([]string{"doctor"}, flags...)...)
		for _, pattern := range patterns {
			pattern, unwanted := strings.CutPrefix(pattern, "!")
			if regexp.MustCompile("(?m)"+pattern).MatchString(report) == unwanted {
				return errors.Join(fmt.Errorf("%s in\n%s", pattern, report), err)
			}
		}
		return nil
	})
}

// refusesToConfirm checks that 'member upgrade' fails with a reason, and leaves the level as it is.
func (s *server) refusesToConfirm(reason string, flags ...string) {
	s.t.Helper()
	before := s.level()
	_, err := s.try(thisVersion(s.t), append([]string{"member", "upgrade"}, flags...)...)
	if !regexp.MustCompile(reason).MatchString(fmt.Sprint(err)) || s.level() != before {
		s.t.Fatalf("member upgrade gives %v and the level %s, want %s and the level %s", err, s.level(), reason, before)
	}
}

// A cluster that uses no changed feature needs no step. A check that cannot run does not pass.
func TestStepsOfAPlainCluster(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newEtcdServer(t, "n1")
	s.start(release)
	s.awaitFindings(nil, `^ok +upgrade `, `!^(warning|problem)`)
	wrongPort := []string{"--admin=" + s.Peer, "--timeout=3s"}
	s.awaitFindings(wrongPort, `^warning +upgrade +the frontends could not be checked`, `!^ok +upgrade`)

	s.restart(today)
	s.refusesToConfirm("the frontends could not be checked", wrongPort...)
	s.command(today, append([]string{"member", "upgrade", "--force"}, wrongPort...)...)
	s.awaitFindings(nil, `^ok +level `, `! upgrade +the`)
}

// The steps that harm no client do not block the confirmation. A module without the old node stays a finding after it.
func TestStepsThatDoNotBlock(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1")
	s.start(release)
	addAccount(t, s.dial(super), "ann")
	for _, line := range []string{
		"role add janitors sessions",
		"role add nightly backup",
		"validator install blind --path /blind --module " + release.smallValidator(),
		"validator install seeing --path /seeing --reads old --module " + release.smallValidator(),
		"validator install settings --path /settings --format yaml --cel new.port>0",
		"setacl / world:anyone:r",
	} {
		s.command(release, strings.Fields(line)...)
	}
	s.askNATS("uses its stream", func(context.Context, *nats.Conn, jetstream.Stream) error { return nil }, nats.UserInfo("ann", passwordOf("ann")))
	s.awaitFindings(nil,
		`^warning +upgrade .* revoke the leases of other users: janitors: `,
		`^warning +upgrade .* accept a write unchecked: blind: grove validator upgrade NAME$`,
		`^warning +upgrade .* only comments .*: settings: grove validator scan`,
		`^warning +upgrade .* deletes the streams of the embedded JetStream .* nats.rest`,
		`^warning +root .*: grove setacl --close-root --dry-run$`,
		`!^problem|could not be checked`)
	s.awaitFindings([]string{"--auth=", "--user=ann:" + passwordOf("ann")},
		`the rules could not be checked: that needs the login of an administrator`, `the roles could not be checked`)

	s.restart(today)
	s.command(today, "member", "upgrade")
	s.awaitFindings(nil, `^warning +validators +the validator blind .* old node: grove validator upgrade blind$`, `!seeing`, `^warning +root `)
	s.command(today, "validator", "upgrade", "blind")
	if shown := s.command(today, "validator", "show", "blind"); !regexp.MustCompile(`(?m)^reads +tree$`).MatchString(shown) {
		t.Errorf("after its upgrade, the rule is\n%s", shown)
	}
	s.awaitFindings(nil, `^ok +validators`)
}

// A client learns the members' addresses from /zookeeper/config, as Curator does.
func TestStepForClientAddresses(t *testing.T) {
	t.Parallel()
	release, _ := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false")
	s.start(release, "--cluster.clients="+s.ZooKeeper)
	s.awaitFindings(nil, `^ok +upgrade `)
	_, _, _, err := s.dial().GetW(t.Context(), "/zookeeper/config")
	must(t, err)
	s.awaitFindings(nil, `^warning +upgrade .* watch /zookeeper/config.* cluster.publish_clients`)
}

// An account has used private keys only because it has logged in at the etcd port. The named step gives them back.
func TestStepForEtcdLogins(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newEtcdServer(t, "n1")
	s.settings = append(s.settings, "--nats.enabled=false", "--etcd.private=true", "--etcd.root=/stores/keys")
	s.start(release)
	addAccount(t, s.dial(super), "bob")
	put := func(ctx context.Context, conn *grpc.ClientConn) error {
		return errorOf(pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("/leader"), Value: []byte("bob")}))
	}
	s.askAs("bob", "writes a private key", put)
	s.awaitFindings(nil, `^problem +upgrade .* lose them: bob: .*'grove space add NAME /stores/keys --owner USER,USER'$`)

	s.restart(today)
	s.refusesToConfirm("lose them: bob")
	s.command(today, "space", "add", "etcd", "/stores/keys", "--owner", "bob")
	s.command(today, "member", "upgrade")
	s.askAs("bob", "writes its key again", put)
}

// A team's keys need no step below a private root. The step for a key beside them names that key, because spaces cannot nest.
func TestStepForEtcdKeyBesideASpace(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newEtcdServer(t, "n1")
	s.settings = append(s.settings, "--nats.enabled=false", "--etcd.private=true")
	s.start(release)
	addAccount(t, s.dial(super), "bob")
	put := func(key string) {
		s.askAs("bob", "writes "+key, func(ctx context.Context, conn *grpc.ClientConn) error {
			return errorOf(pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte("bob")}))
		})
	}
	put("/teams/shop/price")
	s.command(release, "space", "add", "shop", "/etcd/teams/shop", "--owner", "bob")
	s.awaitFindings(nil, `^warning +upgrade .* no longer create etcd keys outside spaces: bob: `, `!^problem +upgrade`)
	put("/secret")
	s.awaitFindings(nil, `^problem +upgrade .* in /etcd/secret, .* lose them: bob: .*'grove space add NAME /etcd/secret --owner USER,USER'$`)

	s.restart(today)
	s.command(today, "space", "add", "secret", "/etcd/secret", "--owner", "bob")
	s.command(today, "member", "upgrade")
	put("/teams/shop/price")
	put("/secret")
}

// A file confirms that a module of the release needs no reads.
func TestStepForReadsInAFile(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false")
	s.start(release)
	folder := t.TempDir()
	module, err := os.ReadFile(release.smallValidator())
	must(t, err)
	must(t, os.WriteFile(filepath.Join(folder, "m.wasm"), module, 0o644))
	must(t, os.WriteFile(filepath.Join(folder, "blind.rule.yaml"), []byte("paths: [/blind]\nmodule: m.wasm\nreads: none\n"), 0o644))
	s.command(release, "validator", "apply", "-f", folder)

	s.restart(today)
	s.command(today, "validator", "apply", "-f", folder, "--dry-run", "--exit-code")
	s.command(today, "member", "upgrade")
	s.awaitFindings(nil, `^warning +validators +the validator blind .* old node`)
	s.command(today, "validator", "apply", "-f", folder)
	s.awaitFindings(nil, `^ok +validators`)
	s.command(today, "validator", "apply", "-f", folder, "--dry-run", "--exit-code")
}

// One upgrade gives the module of an outdated rule its reads, and renews the rule.
func TestStepForAnOutdatedModule(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false")
	s.start(release)
	s.command(release, "validator", "install", "old", "--path=/etcd/**", "--edition=1", "--module="+release.smallValidator())
	s.awaitFindings(nil, `accept a write unchecked: old`, `are outdated.*: old`)

	s.restart(today)
	s.command(today, "member", "upgrade")
	if _, err := s.try(today, "validator", "upgrade", "old"); !strings.Contains(fmt.Sprint(err), "--allow-weak") {
		t.Fatalf("the upgrade hides the parents of keys from the module, and gives %v", err)
	}
	out, err := exec.CommandContext(t.Context(), today.grove(), "--server="+s.ZooKeeper, "--auth="+string(super.Secret), "--timeout=1m",
		"validator", "upgrade", "old", "--allow-weak").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "may read every node") {
		t.Errorf("the upgrade gives %v and no note:\n%s", err, out)
	}
	if _, err := s.try(today, "validator", "upgrade", "old"); !strings.Contains(fmt.Sprint(err), "name what changes") {
		t.Errorf("a second upgrade has something to do, and gives %v", err)
	}
}

// A frontend reads a file of the member, which the sandbox forbids.
func TestStepForFrontends(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	must(t, release.build(nil, "", "./examples/frontend-lines"))
	s := newServer(t, "n1", "--nats.enabled=false")
	script := filepath.Join(t.TempDir(), "lines")
	text := fmt.Sprintf("#!/bin/sh\ncat %q >/dev/null && exec %q\n", filepath.Join(s.Dir, "node.id"), release.program("frontend-lines"))
	must(t, os.WriteFile(script, []byte(text), 0o755))
	entry := fmt.Sprintf(`--frontends=[{name: lines, command: %q, config: {listen: %q}, grant: [read]`, script, s.reserve())
	s.start(release, entry+"}]")
	s.awaitFindings(nil, `^ok +frontends`, `^warning +upgrade +a sandbox .*: lines: .*trusted: true`)

	s.stop()
	s.start(today, entry+"}]")
	s.refusesToConfirm("the frontend lines does not serve")
	s.stop()
	s.start(today, entry+", trusted: true}]")
	s.command(today, "member", "upgrade")
}

// The external NATS server has a version to which this release publishes nothing.
func TestStepForExternalNATS(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	external, err := natsserver.NewServer(&natsserver.Options{Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
	must(t, err)
	external.Start()
	t.Cleanup(external.Shutdown)
	if !external.ReadyForConnections(patience) {
		t.Fatal("NATS does not start")
	}
	outdated := "--nats.url=nats://" + withVersion(t, external.Addr().String(), "2.11.4")
	s := newServer(t, "n1")
	s.start(release, outdated)
	s.awaitFindings(nil, `^warning +upgrade +unless nats.jetstream is false, .* will publish nothing .* 2\.11\.4 .* upgrade nats-server`,
		`^warning +upgrade .* \$JS\.ACK\.>`, `!^problem|set nats.jetstream`)

	s.stop()
	s.start(today, outdated, "--nats.jetstream=false")
	s.awaitFindings(nil, `^ok +nats `, `!can hide a gap`)

	s.stop()
	s.start(today, outdated)
	s.refusesToConfirm(`2\.11\.4 can hide a gap`)
	s.stop()
	s.start(today, "--nats.url="+external.ClientURL())
	s.command(today, "member", "upgrade")
}

// withVersion returns the address of a proxy that changes the version that a NATS server claims.
func withVersion(t *testing.T, address, version string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	relay := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", address)
		if err != nil {
			return
		}
		go func() {
			defer server.Close()
			_, _ = io.Copy(server, client) // either side may hang up
		}()
		for replies := bufio.NewReader(server); err == nil; {
			var line string
			if line, err = replies.ReadString('\n'); strings.HasPrefix(line, "INFO ") {
				line = strings.Replace(line, natsserver.VERSION, version, 1)
			}
			_, _ = io.WriteString(client, line) // the other goroutine notices a closed client
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return listener.Addr().String()
}
