//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// A server with leases, rules, etcd's keys and a durable consumer changes its program back and forth. Each program reads
// them from the other's log, from its snapshots and from its backups.
func TestLevel3Folder(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newEtcdServer(t, "n1")
	s.start(release)
	data, stream := writeLevel3(s), subscribe(s, 1)
	change := func(v *version) {
		stream.write(s)
		s.restart(v)
		data.goOn(s)
		stream.read(s)
	}
	data.goOn(s)
	change(today)
	s.settings = append(s.settings, "--snapshot.entries=20", "--snapshot.interval=1s")
	change(release)
	for _, v := range []*version{today, release} {
		s.awaitSnapshots()
		data.restore(s, v)
		change(v)
	}
	data.revoke(s)
}

// Three members with one NATS stream change their program one by one, and go back. After each change, the clients
// continue at the member that has changed, and all members have the same data.
func TestLevel3Cluster(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	nodes := []*server{newEtcdServer(t, "n1"), newEtcdServer(t, "n2"), newEtcdServer(t, "n3")}
	startCluster(nodes, release)
	data := writeLevel3(nodes[0])
	for _, s := range nodes {
		s.awaitStream(len(nodes))
	}
	stream := subscribe(nodes[0], len(nodes))
	for _, v := range []*version{today, release} {
		for i, s := range nodes {
			s.stop()
			stream.write(nodes[(i+1)%len(nodes)])
			s.start(v)
			data.goOn(s)
			stream.read(s)
			for _, member := range nodes {
				data.keys.check(member)
			}
			compareTrees(t, leaderOf(t, nodes), nodes)
		}
	}
	data.revoke(nodes[0])
}

// level3 remembers what clients have stored with the features of level 3.
type level3 struct {
	t      *testing.T
	keys   etcdKeys
	rounds int // calls of goOn
}

const (
	annsLease = 41
	leaseTime = 24 * time.Hour
)

func put(path, data string, lease int64) sdk.Op {
	return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data), Lease: lease}
}

// writeLevel3 stores a lease, a rule of each kind and etcd's keys at a server that runs the release.
func writeLevel3(s *server) *level3 {
	t := s.t
	s.awaitReleaseLevel()
	ann := s.dial(annsLogin)
	must(t, do(t, ann, sdk.Op{Kind: sdk.OpGrantLease, Lease: annsLease, TTL: leaseTime.Milliseconds()}, sdk.CodeNodeExists))
	must(t, do(t, ann, put("/leased/0", "of ann", annsLease)))
	must(t, do(t, ann, put("/rules/cel", `{"replicas": 0}`, 0)))

	schema := filepath.Join(t.TempDir(), "schema.json")
	must(t, os.WriteFile(schema, []byte(`{"required": ["port"], "properties": {"port": {"maximum": 65535}}}`), 0o600))
	for kind, value := range map[string]string{"schema": schema, "cel": "new.replicas <= old.replicas + 1", "builtin": "typed"} {
		s.command(s.version, "validator", "install", kind, "--path", "/rules/"+kind, "--"+kind, value, "--allow-weak")
	}
	return &level3{t: t, keys: writeKeys(s)}
}

// goOn checks that a server knows all that the clients have stored, and stores more.
func (d *level3) goOn(s *server) {
	d.rounds++
	d.t.Logf("round %d: %s runs %s", d.rounds, s.ID, s.version.name)
	ann, bob := s.dial(annsLogin), s.dial()
	catchUp(d.t, ann)
	if got := s.level(); got != fmt.Sprint(*levelOfRelease) {
		d.t.Fatalf("the feature level is %s, want %d", got, *levelOfRelease)
	}
	d.useLease(ann, bob)
	d.useRules(bob)
	d.keys.check(s)
	d.keys.write(s)
	_, _ = ann.Close(), bob.Close() // an election can hide the answer
}

// useLease checks the time, the nodes and the owner of the lease, renews it, and attaches another node.
func (d *level3) useLease(ann, bob *client.Client) {
	t := d.t
	lease, err := ann.Do(t.Context(), sdk.Op{Kind: sdk.OpGetLease, Lease: annsLease})
	must(t, err)
	var want []string
	for round := range d.rounds {
		want = append(want, fmt.Sprint("/leased/", round))
	}
	if lease.Attributes.TTL != leaseTime.Milliseconds() || !slices.Equal(slices.Sorted(slices.Values(lease.Children)), want) {
		t.Errorf("the lease lasts %d ms and has %v, want %v and %v", lease.Attributes.TTL, lease.Children, leaseTime, want)
	}
	renew := sdk.Op{Kind: sdk.OpRenewLease, Lease: annsLease}
	if err := do(t, bob, renew); !errors.Is(err, sdk.CodeNoAuth) {
		t.Errorf("bob renews ann's lease: %v, want %v", err, sdk.CodeNoAuth)
	}
	must(t, do(t, ann, renew))
	must(t, do(t, ann, put(fmt.Sprint("/leased/", d.rounds), "of ann", annsLease)))
}

// useRules has each rule refuse one write and accept another.
func (d *level3) useRules(k *client.Client) {
	for _, rule := range []struct{ name, bad, good string }{
		{"schema", `{"port": 65536}`, `{"port": 65535}`},
		{"cel", fmt.Sprintf(`{"replicas": %d}`, d.rounds+1), fmt.Sprintf(`{"replicas": %d}`, d.rounds)},
		{"builtin", "no JSON", "{}"},
	} {
		if err := do(d.t, k, put("/rules/"+rule.name, rule.bad, 0)); !strings.Contains(fmt.Sprint(err), "refused by "+rule.name) {
			d.t.Errorf("the rule %s does not refuse %s: %v", rule.name, rule.bad, err)
		}
		must(d.t, do(d.t, k, put("/rules/"+rule.name, rule.good, 0)))
	}
}

// restore saves a running server with its own program, and has another program restore the backup and serve it.
func (d *level3) restore(s *server, v *version) {
	file, restored := filepath.Join(d.t.TempDir(), "backup"), newEtcdServer(d.t, "n1")
	s.command(s.version, "backup", "save", file)
	s.command(v, "backup", "verify", file)
	s.command(v, restoreCommand(file, "--data", restored.Dir, "--members", "n1="+restored.Peer)...)
	restored.start(v)
	copied := &level3{t: d.t, keys: d.keys.afterRestore(restored), rounds: d.rounds}
	copied.goOn(restored)
	if _, today := programs(d.t); v == today {
		restored.awaitSnapshotMessage() // or the consumer may get a copy of the gap before it
	}
	subscribe(restored, 1) // a backup has no messages and no consumers
	copied.revoke(restored)
	restored.stop()
}

// revoke ends the leases, which deletes the nodes that either program has attached.
func (d *level3) revoke(s *server) {
	k := s.dial(super)
	for _, lease := range []int64{annsLease, etcdLease} {
		must(d.t, do(d.t, k, sdk.Op{Kind: sdk.OpRevokeLease, Lease: lease}, sdk.CodeNoLease))
	}
	for path := range tree(d.t, k) {
		if strings.HasPrefix(path, "/leased/") || path == "/etcd"+leasedKey {
			d.t.Errorf("%s: %s outlasts its lease", s.version.name, path)
		}
	}
}
