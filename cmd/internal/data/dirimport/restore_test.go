package dirimport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

var (
	readOnly = []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
	large    = bytes.Repeat([]byte("x"), 200<<10)
)

type scene struct {
	*subtree.Cluster
	t      *testing.T
	server *clienttest.Server
	client *client.Client

	logins    []client.Credential
	zooKeeper bool // the import meets a server without Grove's own operations
}

// zooKeeperSession refuses the operations that ZooKeeper lacks.
type zooKeeperSession struct{ *client.Client }

func (s zooKeeperSession) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	common := []sdk.OpKind{sdk.OpMulti, sdk.OpCreate, sdk.OpDelete, sdk.OpSetData, sdk.OpSetACL, sdk.OpCheck, sdk.OpWhoAmI}
	for _, part := range append([]sdk.Op{op}, op.Ops...) {
		if !slices.Contains(common, part.Kind) {
			return sdk.Result{}, sdk.CodeUnimplemented
		}
	}
	return s.Client.Do(ctx, op)
}

func start(t *testing.T) scene {
	server := clienttest.Start(t)
	config := server.Config("a")
	config.RequestLimit = 2 * wire.DefaultFrameLimit
	c, err := client.Dial(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	cluster, err := subtree.Open(t.Context(), c, nil)
	if err != nil {
		t.Fatal(err)
	}
	return scene{Cluster: cluster, t: t, server: server, client: c}
}

func (s scene) create(path string, mode sdk.CreateMode, acl []sdk.ACL) string {
	s.t.Helper()
	name, err := s.client.Create(s.t.Context(), path, nil, mode, acl)
	if err != nil {
		s.t.Fatal(err)
	}
	return name
}

func (s scene) node(path string) *subtree.Live {
	s.t.Helper()
	n, err := s.Get(s.t.Context(), path)
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}

// run restores nodes with the options of an import.
func (s scene) run(im *Import, nodes ...subtree.Node) (*Plan, error) {
	im.Client = s.client
	if s.zooKeeper {
		im.Client = zooKeeperSession{s.client}
	}
	if im.Restore == nil {
		im.Restore = new(Restore)
	}
	im.Restore.Nodes = append([]subtree.Node{{Path: "/", Above: true}}, nodes...)
	im.Restore.Logins = s.logins
	return im.Run(s.t.Context())
}

// write makes a dry run and a real run. Both must have the same outcome, which it returns with the plan of the real run.
func (s scene) write(im *Import, nodes ...subtree.Node) (*Plan, error) {
	s.t.Helper()
	before, _ := subtree.ListTree(s.t.Context(), s.client, "/")
	im.DryRun = true
	_, predicted := s.run(im, nodes...)
	if after, _ := subtree.ListTree(s.t.Context(), s.client, "/"); !slices.Equal(before, after) {
		s.t.Errorf("the dry run has changed %q to %q", before, after)
	}
	im.DryRun = false
	plan, err := s.run(im, nodes...)
	if plan == nil {
		s.t.Fatal(err)
	}
	want, _ := errors.AsType[sdk.Code](err)
	if got, _ := errors.AsType[sdk.Code](predicted); got != want || (predicted == nil) != (err == nil) {
		s.t.Errorf("the dry run said %v, and the real run %v", predicted, err)
	}
	return plan, errors.Join(err, plan.Incomplete())
}

// ofBackup returns the options with which a backup makes a subtree equal to its nodes.
func ofBackup(root string) *Import {
	return &Import{Delete: true, Restore: &Restore{Copy: subtree.Copy{Exact: true, Root: root}}}
}

func actions(plan *Plan) (list []string) {
	for _, c := range plan.Changes {
		list = append(list, c.Do)
	}
	return list
}

func withSequence(path string, sequence int64) subtree.Node {
	return subtree.Node{Path: path, Attributes: sdk.Attributes{Sequence: sequence}}
}

// A queue continues with its next number, also where the server has none of Grove's own operations.
func TestQueueGoesOn(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, groveOps := range []bool{true, false} {
			s := start(t)
			s.zooKeeper = !groveOps
			_, err := s.write(new(Import), withSequence("/q", 4000), subtree.Node{Path: "/q/job-0000000007"},
				withSequence("/unknown", subtree.SequenceUnknown), subtree.Node{Path: "/unknown/job-0000000041"}, subtree.Node{Path: "/unknown/t-1700000000"}, subtree.Node{Path: "/unknown/0171234567"})
			got := []string{s.create("/q/job-", sdk.ModePersistentSequential, nil), s.create("/unknown/job-", sdk.ModePersistentSequential, nil)}
			if err != nil || !slices.Equal(got, []string{"/q/job-0000004000", "/unknown/job-0000000042"}) {
				t.Errorf("with Grove's operations %v: %q, %v", groveOps, got, err)
			}
			if plan, _ := s.write(new(Import), withSequence("/q", 4001)); len(plan.Changes) != 0 {
				t.Errorf("a counter that is high enough needs %q", actions(plan))
			}
			_, err = s.write(new(Import), withSequence("/far", 2e9))
			if raised := s.node("/far").Sequence == 2e9; raised != groveOps || (err == nil) != groveOps {
				t.Errorf("with Grove's operations %v: a high counter is raised: %v, %v", groveOps, raised, err)
			}
		}
	})
}

// A restored child takes a number that its new parent would give out again.
func TestParentAboveTheCopyGetsPastItsChild(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.create("/q", sdk.ModePersistent, nil)
		_, err := s.write(new(Import), subtree.Node{Path: "/q", Above: true}, subtree.Node{Path: "/q/job-0000000002"})
		if got := s.node("/q").Sequence; err != nil || got != 3 {
			t.Errorf("the counter is %d: %v", got, err)
		}
	})
}

// The data goes into a node that another client's session takes with it.
func TestOverwritingAnEphemeralNodeWarns(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.create("/e", sdk.ModeEphemeral, nil)
		plan, _ := s.write(new(Import), subtree.Node{Path: "/e", Data: []byte("lasting")})
		warnings := plan.Notices
		if !slices.Contains(warnings, "/e belongs to a session or a lease, and is deleted when that ends") {
			t.Errorf("the warnings are %q", warnings)
		}
	})
}

// An earlier run has created the children and failed before the counter. The next run raises it.
func TestRepeatedRunRaisesTheCounter(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.create("/q", sdk.ModePersistent, nil)
		s.create("/q/job-0000000002", sdk.ModePersistent, nil)
		_, err := s.write(new(Import), withSequence("/q", subtree.SequenceUnknown), subtree.Node{Path: "/q/job-0000000002"})
		if got := s.node("/q").Sequence; err != nil || got != 3 {
			t.Errorf("the counter is %d: %v", got, err)
		}
	})
}

// The copy of a private node is public. The secret that the node has now is never shown, also when the run fails.
func TestLiveSecretStaysPrivate(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		login := client.Credential{Scheme: "digest", Secret: []byte("ann:secret")}
		config := s.server.Config("b")
		config.Auth = []client.Credential{login}
		owner, err := client.Dial(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer owner.Close()
		stranger := s.client
		s.client, s.logins = owner, config.Auth
		s.create("/db", sdk.ModePersistent, []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}})
		s.create("/z", sdk.ModePersistent, readOnly)
		public := subtree.Node{Path: "/db", Data: []byte("placeholder"), ACL: readOnly}
		_, err = s.write(new(Import), public, subtree.Node{Path: "/z", Above: true}, subtree.Node{Path: "/z/a"})
		if _, _, seen := stranger.Get(t.Context(), "/db"); err == nil || !errors.Is(seen, sdk.CodeNoAuth) {
			t.Errorf("after the error %v, a stranger reads with %v", err, seen)
		}
		if plan, err := s.write(new(Import), public); err != nil || plan.Changes[0].Do != "set" || !slices.Equal(s.node("/db").ACL, readOnly) {
			t.Errorf("the steps are %q: %v", actions(plan), err)
		}
	})
}

// A new cluster gets the rules of the copy, and the nodes that are older than those rules.
func TestRulesComeLast(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		rule := subtree.Node{Path: "/grove/validators/never", Data: []byte(`{"cel": "false", "paths": ["/z/*"]}`)}
		nodes := []subtree.Node{{Path: "/grove"}, {Path: "/grove/validators"}, rule, {Path: "/z"}, {Path: "/z/old"}}
		if _, err := s.write(new(Import), nodes...); !errors.Is(err, batching.ErrTooLarge) || s.node("/z") != nil {
			t.Errorf("without Split: %v", err)
		}
		if _, err := s.write(&Import{Split: true}, nodes...); err != nil {
			t.Fatal(err)
		}
		if _, err := s.write(new(Import), subtree.Node{Path: "/z"}, subtree.Node{Path: "/z/new"}); !errors.Is(err, sdk.CodeBadArguments) {
			t.Errorf("with the rule in force: %v", err)
		}
	})
}

// The fourth transaction meets an ACL. The trial says so, and the real run takes back what it has allowed itself.
func TestFailureInALaterTransaction(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.create("/z", sdk.ModePersistent, readOnly)
		nodes := []subtree.Node{{Path: "/a", ACL: readOnly}, {Path: "/a/b"}}
		for i := range 7 {
			nodes = append(nodes, subtree.Node{Path: fmt.Sprint("/a/b/", i), Data: large})
		}
		_, err := s.write(&Import{Split: true}, append(nodes, subtree.Node{Path: "/z", Above: true}, subtree.Node{Path: "/z/a"})...)
		if !errors.Is(err, sdk.CodeNoAuth) || !strings.HasPrefix(err.Error(), "8 of 12 changes are made") {
			t.Errorf("the error is %v", err)
		}
		if acl := s.node("/a").ACL; !slices.Equal(acl, readOnly) {
			t.Errorf("the ACL is %v", acl)
		}
	})
}

// The reply to the creates is lost. The ACL is closed all the same.
func TestLostReplyClosesTheACL(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.server.LoseReplies("a", sdk.OpMulti, sdk.OpSetACL)
		_, err := s.run(new(Import), subtree.Node{Path: "/a", ACL: readOnly}, subtree.Node{Path: "/a/b"})
		if err == nil || !strings.HasPrefix(err.Error(), "at least 0 of 3") || strings.Contains(err.Error(), "ACL") {
			t.Errorf("the error is %v", err)
		}
		if acl := s.node("/a").ACL; !slices.Equal(acl, readOnly) {
			t.Errorf("the ACL is %v", acl)
		}
	})
}

// A secret is not written while its node is still open to all clients.
func TestACLPrecedesTheData(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.create("/a", sdk.ModePersistent, nil)
		private := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "digest", ID: "bob:hash"}}}
		plan, err := s.write(new(Import), subtree.Node{Path: "/a", Data: []byte("secret"), ACL: private})
		if order := actions(plan); err != nil || !slices.Equal(order, []string{"acl", "set", "acl"}) {
			t.Errorf("the steps are %q: %v", order, err)
		}
	})
}

// Ephemeral nodes, and the kind of a node with children, stay. The rest is written, and the plan says so.
func TestUnfinished(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		for _, path := range []string{"/a", "/a/lock", "/a/old", "/a/parent", "/a/parent/child"} {
			s.create(path, sdk.ModePersistent, nil)
		}
		s.create("/a/lock/holder", sdk.ModeEphemeral, nil)
		s.create("/a/taken", sdk.ModeEphemeral, nil)
		plan, err := s.write(ofBackup("/a"), subtree.Node{Path: "/a"}, subtree.Node{Path: "/a/new"},
			subtree.Node{Path: "/a/parent", Attributes: sdk.Attributes{Container: true}}, subtree.Node{Path: "/a/parent/child"}, subtree.Node{Path: "/a/taken", Data: large})
		if len(plan.Unfinished) != 3 || err == nil || s.node("/a/new") == nil || s.node("/a/old") != nil || s.node("/a/taken").Data != nil {
			t.Errorf("unfinished are %q: %v", plan.Unfinished, err)
		}
	})
}

// A client has made a container again as an ordinary node, with another child.
func TestKindComesBackWhenTheChildrenGo(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.create("/c", sdk.ModePersistent, nil)
		s.create("/c/other", sdk.ModePersistent, nil)
		_, err := s.write(ofBackup("/c"), subtree.Node{Path: "/c", Attributes: sdk.Attributes{Container: true}}, subtree.Node{Path: "/c/k"})
		if err != nil || !s.node("/c").Container || s.node("/c/k") == nil {
			t.Error(err)
		}
	})
}

// The largest data fits into a set, but not into a create.
func TestLargestNode(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		data := make([]byte, wire.DefaultFrameLimit-len("/a")-setBytes)
		if _, err := s.write(&Import{Split: true}, subtree.Node{Path: "/a", Data: data}); err != nil || len(s.node("/a").Data) != len(data) {
			t.Error(err)
		}
		data[0] = 1
		if _, err := s.write(new(Import), subtree.Node{Path: "/a", Data: data}); err != nil || s.node("/a").Data[0] != 1 {
			t.Errorf("a set needs one transaction: %v", err)
		}
		if _, err := s.write(new(Import), subtree.Node{Path: "/b", Data: append(data, 0)}); err == nil || !strings.Contains(err.Error(), "max_frame") {
			t.Errorf("with one byte more: %v", err)
		}
	})
}

// Deletes that need several transactions are no failure of the trial.
func TestTrialOfManyDeletes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		nodes := []subtree.Node{{Path: "/a"}, {Path: "/a/b"}}
		for i := range 1200 {
			nodes = append(nodes, subtree.Node{Path: fmt.Sprintf("/a/b/%01000d", i)})
		}
		if _, err := s.write(&Import{Split: true}, nodes...); err != nil {
			t.Fatal(err)
		}
		im := ofBackup("/a")
		im.Split, im.DryRun = true, true
		if plan, err := s.run(im, nodes[0]); err != nil || plan.Untried != 1 {
			t.Errorf("%d changes are not tried: %v", plan.Untried, err)
		}
		if _, err := s.write(im, nodes[0]); err != nil || s.node("/a/b") != nil {
			t.Error(err)
		}
	})
}

// The file would also close a node. A refusal for its size or its content leaves even that ACL alone.
func TestRestoreWritesAllOrNothing(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, zooKeeper := range []bool{false, true} {
			s := start(t)
			s.zooKeeper = zooKeeper
			s.create("/a", sdk.ModePersistent, nil)
			nodes := []subtree.Node{{Path: "/a", ACL: readOnly}}
			for i := range 6 {
				nodes = append(nodes, subtree.Node{Path: fmt.Sprint("/a/", i), Data: large})
			}
			_, err := s.write(new(Import), nodes...)
			if a := s.node("/a"); !errors.Is(err, batching.ErrTooLarge) || a.Stat.Aversion != 0 || a.Stat.NumChildren != 0 {
				t.Errorf("1.2 MiB: %+v, %v", a.Stat, err)
			}
			if _, err := s.write(new(Import), nodes[:5]...); err != nil || s.node("/a/0").Stat.Czxid != s.node("/a/3").Stat.Czxid {
				t.Errorf("800 KiB are not one transaction: %v", err)
			}
		}
		s := start(t)
		s.create("/a", sdk.ModePersistent, nil)
		rule := subtree.Node{Path: "/grove/validators/never", Data: []byte(`{"cel": "op == 'acl'", "paths": ["/a/*"]}`)}
		if _, err := s.write(new(Import), subtree.Node{Path: "/grove"}, subtree.Node{Path: "/grove/validators"}, rule); err != nil {
			t.Fatal(err)
		}
		if _, err := s.write(new(Import), subtree.Node{Path: "/a", ACL: readOnly}, subtree.Node{Path: "/a/b"}); err == nil || s.node("/a").Stat.Aversion != 0 {
			t.Errorf("after a refusal, the ACL has changed: %v", err)
		}
	})
}
