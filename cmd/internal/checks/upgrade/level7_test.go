//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// spaceStreams gives accounts streams whose paths follow their roles.
const spaceStreams = "--nats.account_streams=spaces"

// An encrypted server with the data of levels 4 to 7 changes its program back and forth. Each program reads that data from
// the other's log, snapshots and backups. It also continues the stream of an account, knows the user of a session, and
// declares the consumer that the other has saved in a backup. The record of that consumer stops no walk of the tree.
func TestLevel7Folder(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newEncryptedServer(t, "n1", release)
	s.settings = append(s.settings, spaceStreams)
	s.start(release)
	data := writeLevel7(s)
	data.saved = subscribe(s, 1, nats.UserInfo("team", passwordOf("team")))
	admin := s.dial(super)
	eventually(t, "the release saves the consumer", func() bool { return hasSavedConsumers(t, admin) })
	change := func(v *version) {
		checkEnded := absentSession(s, data.author())
		data.saved.write(s)
		s.restart(v)
		data.goOn(s)
		checkEnded()
		data.saved.read(s)
	}
	change(today)
	s.settings = append(s.settings, "--snapshot.entries=20", "--snapshot.interval=1s")
	change(release)
	for _, v := range []*version{today, release} {
		s.awaitSnapshots()
		data.restore(s, v)
		change(v)
	}

	s.restart(today)
	if !hasSavedConsumers(t, s.dial(super)) || hasSavedConsumers(t, s.dial()) || hasSavedConsumers(t, s.dial(loginOf("lab"))) {
		t.Error("the superuser, and no other client, must find the saved consumers")
	}
}

// Three members with that data change their program one by one, and one goes back. After each change the clients continue
// at that member. All members must have the same digest, which also covers what no client sees, such as the ages of tokens.
func TestLevel7Cluster(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	nodes := startEncrypted(t, release, spaceStreams, "--snapshot.entries=50", "--snapshot.interval=1s", "--log.level=debug")
	data := writeLevel7(nodes[0])
	change := func(s *server, v *version) {
		s.restart(v)
		data.goOn(s)
		compareDigests(t, nodes)
	}
	leader := leaderOf(t, nodes)
	for _, s := range nodes {
		if s != leader {
			change(s, today)
		}
	}
	change(leader, today)
	change(leader, release) // it has handed over, and follows this version
	compareTrees(t, leaderOf(t, nodes), nodes)
}

// hasSavedConsumers reads all nodes of the frontends that a client can find, and reports whether any has saved consumers.
func hasSavedConsumers(t *testing.T, k *client.Client) bool {
	isRecord := func(path string) bool { return strings.Contains(path, "/durables/") }
	return slices.ContainsFunc(slices.Collect(maps.Keys(subtree(t, k, sdk.FrontendsRoot))), isRecord)
}

// level7 remembers what clients have stored with the features of levels 4 to 7. The check of what a transaction on keys reads
// stores nothing: the transactions of level 4 pass it at each member.
type level7 struct {
	level6
	token string      // of the service account of the last round
	saved *subscriber // nil without NATS
}

const (
	// keptService is a service account that stays, and shares its limits with those of the rounds.
	keptService = "lab.kept"
	keptLease   = 700

	excludingRule = `{"paths": ["/lab/jobs/**"], "exclude": ["/lab/jobs/lock-*"], "format": "json", "cel": "new.retries < 5"}`
)

// writeLevel7 stores the first round at a server that runs the release.
func writeLevel7(s *server) *level7 {
	d := &level7{level6: *writeLevel6(s)}
	admin := s.dial(super)
	defer admin.Close()
	must(s.t, do(s.t, admin, put("/lab/jobs", `{"retries": 0}`, 0)))
	addService(s, keptService, keptLease)
	d.store(s, admin)
	return d
}

func (d *level7) service() string { return fmt.Sprint("lab.service", d.rounds) }

func (d *level7) serviceLease() int64 { return int64(keptLease + d.rounds) }

func (d *level7) reader() string { return fmt.Sprint("reader", d.rounds) }

// goOn checks that a server knows all that the clients have stored, and stores more.
func (d *level7) goOn(s *server) {
	admin, last := s.dial(super), *d
	defer admin.Close()
	d.level6.goOn(s)
	last.removeService(s, admin)
	last.removeReader(s, admin)
	removeExcludingRule(s, admin)
	d.store(s, admin)
}

// store adds a service account, an account whose stream follows its roles, and a rule that excludes paths.
func (d *level7) store(s *server, admin *client.Client) {
	t := s.t
	d.token = addService(s, d.service(), d.serviceLease())

	addAccount(t, admin, d.reader(), "lab.owner")
	reader := s.dial(loginOf(d.reader()))
	defer reader.Close()
	manage(t, reader, access.Request{Do: access.AddStream})
	checkStreamPaths(s, reader, "/lab")

	rule := sdk.Op{Kind: sdk.OpCreate, Path: "/grove/validators/jobs", Data: []byte(excludingRule), ACL: sdk.OpenACL()}
	must(t, do(t, admin, rule, sdk.CodeNodeExists))
	d.below.shop.listed = listAccess(t, admin)
}

// addService has the owner of the space add a service account, and returns a token of that account. The account takes a
// lease and a stream.
func addService(s *server, name string, lease int64) string {
	t, owner := s.t, s.dial(loginOf("lab"))
	defer owner.Close()
	password, err := access.HashPassword(name, passwordOf(name), true)
	must(t, err)
	manage(t, owner, access.Request{Do: access.AddAccount, Name: name, Service: true, Password: password, Roles: []string{"lab.owner"}}, sdk.CodeNodeExists)
	token, hash := access.NewToken()
	manage(t, owner, access.Request{Do: access.AddToken, Name: name, TokenHash: hash}, sdk.CodeNodeExists)

	service := s.dial(loginOf(name))
	defer service.Close()
	must(t, do(t, service, sdk.Op{Kind: sdk.OpGrantLease, Lease: lease, TTL: leaseTime.Milliseconds()}, sdk.CodeNodeExists))
	manage(t, service, access.Request{Do: access.AddStream})
	return token
}

// removeService checks the logins and the stream of the service account, and has the owner of the space remove the account.
// Its lease must end, and the lease of the other service account must stay.
func (d *level7) removeService(s *server, admin *client.Client) {
	t, owner := s.t, s.dial(loginOf("lab"))
	defer owner.Close()
	for _, login := range []client.Credential{loginOf(d.service()), account(d.token)} {
		service := s.dial(login)
		must(t, do(t, service, put("/lab/served", d.service(), 0)))
		checkStreamPaths(s, service, "/lab")
		_ = service.Close() // an election can hide the answer
	}
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpGetLease, Lease: d.serviceLease()}))
	manage(t, owner, access.Request{Do: access.RemoveAccount, Name: d.service()}, sdk.CodeNoNode, sdk.CodeNoAuth)
	for lease, want := range map[int64]error{d.serviceLease(): sdk.CodeNoLease, keptLease: nil} {
		if err := do(t, admin, sdk.Op{Kind: sdk.OpGetLease, Lease: lease}); !errors.Is(err, want) {
			t.Errorf("%s: the lease %d after the removal of %s: %v, want %v", s.version.name, lease, d.service(), err, want)
		}
	}
}

// removeReader checks that a new role adds its space to the stream of the reader, and removes the account.
func (d *level7) removeReader(s *server, admin *client.Client) {
	manage(s.t, admin, access.Request{Do: access.ChangeAccount, Name: d.reader(), Roles: []string{"shop.reader"}})
	reader := s.dial(loginOf(d.reader()))
	checkStreamPaths(s, reader, "/lab", "/shop")
	_ = reader.Close() // an election can hide the answer
	manage(s.t, admin, access.Request{Do: access.RemoveAccount, Name: d.reader()}, sdk.CodeNoNode)
}

// checkStreamPaths checks the stream of a client's own account.
func checkStreamPaths(s *server, k *client.Client, want ...string) {
	s.t.Helper()
	streams := ownStreams(s.t, k)
	if len(streams) != 1 || !slices.Equal(streams[0].Paths, want) {
		s.t.Errorf("%s has the streams %+v, want one with the paths %v", s.version.name, streams, want)
	}
}

// removeExcludingRule checks that the rule skips only the excluded nodes, and removes the rule.
func removeExcludingRule(s *server, admin *client.Client) {
	t := s.t
	must(t, do(t, admin, put("/lab/jobs/lock-1", "no JSON", 0)))
	err := do(t, admin, put("/lab/jobs/nightly", "no JSON", 0))
	if !strings.Contains(fmt.Sprint(err), "refused by jobs") {
		t.Errorf("%s: the rule jobs gives %v for a node that it does not exclude, want a refusal", s.version.name, err)
	}
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpDelete, Path: "/grove/validators/jobs", Version: sdk.AnyVersion}, sdk.CodeNoNode))
}

// restore lets the clients continue at a copy of a server, which another program has restored. The copy must
// also declare the saved consumer.
func (d *level7) restore(s *server, v *version) {
	restored, copied := s.restoreEncrypted(v, spaceStreams), *d
	copied.afterRestore(restored)
	copied.goOn(restored)
	restored.stop()
	restored.start(v, spaceStreams)
	restored.askNATS("has the saved consumer", func(ctx context.Context, _ *nats.Conn, stream jetstream.Stream) error {
		return errorOf(stream.Consumer(ctx, d.saved.config.Durable))
	}, d.saved.login...)
	restored.stop()
}
