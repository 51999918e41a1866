//go:build slow

package roundtrip

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/cli/data"
	"github.com/grove-coordination/grove/cmd/internal/cli/nodes"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const tripSeeds = 12

// Random trees leave a cluster by every way, and come back with their data, ACLs, kinds and counters. Their owner is an
// ordinary user, whom some ACLs allow no creates.
func TestRoundTrips(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		s := startTripServer(t, dir)
		var trees []*randomTree
		for seed := range uint64(tripSeeds) {
			trees = append(trees, growTree(s, seed))
		}
		file := filepath.Join(t.TempDir(), "backup")
		s.run("super", "", "backup", "save", file)
		for _, tree := range trees {
			tree.expect(s, "as it was grown", true)
			for _, format := range []string{"--json=false", "--json"} {
				text := s.run("alice", "", "export", format, tree.root)
				s.deleteTree(tree.root)
				s.tryAndRun(tree.root, text, "import", "-")
				tree.expect(s, "after export "+format, true)
			}
			s.deleteTree(tree.root)
			s.tryAndRun(tree.root, "", "backup", "restore", file, "--path", tree.root)
			tree.expect(s, "after restore --path", true)
		}

		s.stop()
		zookeeper, restored := t.TempDir(), t.TempDir()
		s.run("super", "", "snapshot", "export", "--data", dir, "--zookeeper", zookeeper)
		s.run("super", "", "snapshot", "restore", "--data", restored, "--zookeeper", zookeeper)
		s = startTripServer(t, restored)
		for _, tree := range trees {
			tree.expect(s, "after ZooKeeper's files", true)
			tree.damage(s)
			s.tryAndRun(tree.root, "", "backup", "restore", file, "--path", tree.root, "--delete", "--allow-new-readers")
			tree.expect(s, "after restore --path over a damaged tree", false)
		}
	})
}

// tripServer is a server in this process, with a session of the superuser.
type tripServer struct {
	t       *testing.T
	address string
	super   *client.Client
	stop    func()
}

func startTripServer(t *testing.T, dir string) *tripServer {
	cfg := servertest.Config(dir)
	cfg.Sweep = time.Hour // empty containers must stay
	running, err := servertest.Start(networktest.Context(t), cfg, server.Options{})
	if err != nil {
		t.Fatal(err)
	}
	s := &tripServer{t: t, address: running.ZooKeeper}
	s.stop = sync.OnceFunc(func() {
		if s.super != nil {
			s.super.Close()
		}
		if err := running.Stop(); err != nil {
			t.Error("the server has failed:", err)
		}
	})
	t.Cleanup(s.stop)
	login := client.Credential{Scheme: "digest", Secret: []byte("super:secret")}
	if s.super, err = network.DialSession(networktest.Context(t), client.Config{Servers: []string{s.address}, Auth: []client.Credential{login}}); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); ; <-time.After(20 * time.Millisecond) {
		if _, err = s.super.Multi(t.Context(), sdk.Op{Kind: sdk.OpRaiseSequence, Path: "/"}); err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("the cluster does not reach feature level %d: %v", core.FeatureLevel, err)
		}
	}
	return s
}

// run runs a command that must succeed, and returns its output.
func (s *tripServer) run(user, stdin string, args ...string) string {
	s.t.Helper()
	var stderr bytes.Buffer
	commands := func(env *cli.Env) []*cobra.Command { return append(nodes.Commands(env), data.Commands(env, "test")...) }
	all := append([]string{"--server", s.address, "--auth", user + ":secret", "--timeout", "1m"}, args...)
	stdout, err := clitest.RunWithInput(networktest.Context(s.t), commands, stdin, &stderr, all...)
	if err != nil {
		s.t.Fatalf("%q: %v: %s", args, err, &stderr)
	}
	return stdout
}

// tryAndRun runs a command with --dry-run, which must change nothing and list the steps of the real run that follows.
func (s *tripServer) tryAndRun(root, stdin string, args ...string) {
	s.t.Helper()
	before := s.read(root)
	predicted := s.run("alice", stdin, append(args, "--json", "--dry-run")...)
	if !maps.EqualFunc(before, s.read(root), func(a, b tripNode) bool { return a.String() == b.String() }) {
		s.t.Errorf("%q --dry-run has changed the tree", args)
	}
	made := s.run("alice", stdin, append(args, "--json")...)
	if !bytes.Equal(s.steps(predicted), s.steps(made)) {
		s.t.Errorf("%q: the dry run said %s, the real run %s", args, predicted, made)
	}
}

// steps returns the steps in the JSON output of a command.
func (s *tripServer) steps(output string) []byte {
	s.t.Helper()
	var plan struct{ Steps json.RawMessage }
	if err := json.Unmarshal([]byte(output), &plan); err != nil || plan.Steps == nil {
		s.t.Fatalf("%s has no steps: %v", output, err)
	}
	return plan.Steps
}

func (s *tripServer) must(op sdk.Op) sdk.Result {
	s.t.Helper()
	result, err := s.super.Do(s.t.Context(), op)
	if err != nil {
		s.t.Fatal(err)
	}
	return result
}

func (s *tripServer) deleteTree(root string) {
	if _, err := subtree.DeleteTree(s.t.Context(), s.super, root); err != nil {
		s.t.Fatal(err)
	}
}

func (s *tripServer) read(root string) map[string]tripNode {
	paths, err := subtree.ListTree(s.t.Context(), s.super, root)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		s.t.Fatal(err)
	}
	nodes := make(map[string]tripNode)
	for _, path := range paths {
		r := s.must(sdk.Op{Kind: sdk.OpGetNode, Path: path})
		nodes[path] = tripNode{r.Data, r.ACL, *r.Attributes}
	}
	return nodes
}

// tripNode is all of a node that must come back.
type tripNode struct {
	data []byte
	acl  []sdk.ACL
	sdk.Attributes
}

func (n tripNode) String() string {
	return fmt.Sprintf("%d bytes %.200q null=%v %v %+v", len(n.data), n.data, n.data == nil, n.acl, n.Attributes)
}

// randomTree keeps its own account of the nodes that it has created.
type randomTree struct {
	*rand.Rand
	root  string
	nodes map[string]tripNode
}

var (
	tripNames = []string{"a", "a-b", "a.b", "..a", "100%", "two words", "配置", "null", "~", "- x: #", "1700000000", "x-0000000900"}
	tripTexts = []string{"\t", "\n", " ", "\r\n", "a", "no", "1e3", "- ", ": ", "#", "'", `"`, "---", "<<", "é", "\xff", "\x00", "\u2028"}
	tripAlice = digest.Identity([]byte("alice:secret"))
	tripACLs  = [][]sdk.ACL{
		sdk.OpenACL(), sdk.OpenACL(),
		{{Perms: sdk.PermRead | sdk.PermAdmin, Identity: sdk.Anyone}},
		{{Perms: sdk.PermAll, Identity: tripAlice}},
		{{Perms: sdk.PermRead | sdk.PermAdmin, Identity: tripAlice}, {Perms: sdk.PermAll, Identity: digest.Identity([]byte("bob:b"))}},
		{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "x509", ID: "CN=a,O=b"}}, {Perms: sdk.PermAll &^ sdk.PermCreate, Identity: tripAlice}},
	}
)

func oneOf[T any](r *randomTree, list []T) T { return list[r.IntN(len(list))] }

func (r *randomTree) anyPath() string { return oneOf(r, slices.Sorted(maps.Keys(r.nodes))) }

func (r *randomTree) anyData() []byte {
	switch r.IntN(40) {
	case 0:
		return bytes.Repeat([]byte("large"), 60_000) // two of them need two transactions
	case 1, 2, 3, 4:
		return nil
	}
	data := []byte{}
	for range r.IntN(5) {
		data = append(data, oneOf(r, tripTexts)...)
	}
	return data
}

// anyCreate returns the create of a node of any lasting kind, and the node.
func (r *randomTree) anyCreate(path string) (sdk.Op, tripNode) {
	n := tripNode{data: r.anyData(), acl: oneOf(r, tripACLs)}
	op := sdk.Op{Kind: sdk.OpCreate, Path: path, Data: n.data, ACL: n.acl}
	switch r.IntN(6) {
	case 0:
		op.Kind, op.Mode, n.Container = sdk.OpCreateContainer, sdk.ModeContainer, true
	case 1:
		n.TTL = 3_600_000 + r.Int64N(1e9)
		op.Kind, op.Mode, op.TTL = sdk.OpCreateTTL, sdk.ModeTTL, n.TTL
	}
	return op, n
}

func growTree(s *tripServer, seed uint64) *randomTree {
	r := &randomTree{Rand: rand.New(rand.NewPCG(seed, 0)), root: fmt.Sprint("/seed-", seed), nodes: make(map[string]tripNode)}
	op, root := r.anyCreate(r.root)
	r.nodes[s.must(op).Path] = root
	for range 40 {
		path := r.anyPath()
		parent := r.nodes[path]
		op, n := r.anyCreate(path + "/" + oneOf(r, tripNames))
		if _, exists := r.nodes[op.Path]; exists || r.IntN(3) == 0 {
			op.Kind, op.Mode, op.TTL, n.Attributes = sdk.OpCreate, sdk.ModePersistentSequential, 0, sdk.Attributes{}
		}
		if created := s.must(op).Path; r.IntN(4) == 0 {
			s.must(sdk.Op{Kind: sdk.OpDelete, Path: created, Version: sdk.AnyVersion})
		} else {
			r.nodes[created] = n
		}
		parent.Sequence++
		r.nodes[path] = parent
	}
	return r
}

// damage changes, deletes, adds and replaces nodes.
func (r *randomTree) damage(s *tripServer) {
	for _, how := range []int{0, 1, 2, 4, 0, 1, 2, 4, 1, 2, 3, 3} { // a node of another kind must not get children
		live := s.read(r.root)
		path := oneOf(r, slices.Sorted(maps.Keys(live)))
		switch {
		case how == 0:
			s.must(sdk.Op{Kind: sdk.OpSetData, Path: path, Data: r.anyData(), Version: sdk.AnyVersion})
		case how == 1:
			s.must(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: oneOf(r, tripACLs), Version: sdk.AnyVersion})
		case how == 2:
			s.must(sdk.Op{Kind: sdk.OpCreate, Path: path + "/new-", ACL: oneOf(r, tripACLs), Mode: sdk.ModePersistentSequential})
		case path != r.root:
			if s.deleteTree(path); how == 3 {
				op, _ := r.anyCreate(path)
				s.must(op)
			}
		}
	}
}

// expect compares the tree in the cluster with the account. Unless exact is set, a counter may be higher.
func (r *randomTree) expect(s *tripServer, when string, exact bool) {
	s.t.Helper()
	live := s.read(r.root)
	if got, want := slices.Sorted(maps.Keys(live)), slices.Sorted(maps.Keys(r.nodes)); !slices.Equal(got, want) {
		s.t.Fatalf("%s, the nodes are %q, want %q", when, got, want)
	}
	for path, want := range r.nodes {
		got := live[path]
		if !exact {
			got.Sequence = min(got.Sequence, want.Sequence)
		}
		if got.String() != want.String() || !bytes.Equal(got.data, want.data) {
			s.t.Fatalf("%s, %s is\n%v, want\n%v", when, path, got, want)
		}
	}
}
