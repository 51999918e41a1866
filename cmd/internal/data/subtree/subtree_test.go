package subtree

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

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
	*Cluster
	t      *testing.T
	server *clienttest.Server
	client *client.Client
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
	cluster, err := Open(t.Context(), c, nil)
	if err != nil {
		t.Fatal(err)
	}
	return scene{cluster, t, server, c}
}

func (s scene) create(path string, mode sdk.CreateMode, acl []sdk.ACL) string {
	s.t.Helper()
	name, err := s.client.Create(s.t.Context(), path, nil, mode, acl)
	if err != nil {
		s.t.Fatal(err)
	}
	return name
}

func (s scene) node(path string) *Live {
	s.t.Helper()
	n, err := s.Get(s.t.Context(), path)
	if err != nil {
		s.t.Fatal(err)
	}
	return n
}

func (s scene) plan(options Options, nodes ...Node) *Plan {
	s.t.Helper()
	plan, err := s.Plan(s.t.Context(), append([]Node{{Path: "/", Above: true}}, nodes...), options)
	if err != nil {
		s.t.Fatal(err)
	}
	return plan
}

// write tries a plan and writes it. Both must have the same outcome, which it returns.
func (s scene) write(plan *Plan) error {
	s.t.Helper()
	before, _ := ListTree(s.t.Context(), s.client, "/")
	predicted := plan.Try(s.t.Context())
	if after, _ := ListTree(s.t.Context(), s.client, "/"); !slices.Equal(before, after) {
		s.t.Errorf("the trial has changed %q to %q", before, after)
	}
	err := plan.Write(s.t.Context())
	want, _ := errors.AsType[sdk.Code](err)
	if got, _ := errors.AsType[sdk.Code](predicted); got != want {
		s.t.Errorf("the trial said %v, and the real run %v", predicted, err)
	}
	return errors.Join(err, plan.Incomplete())
}

func withSequence(path string, sequence int64) Node {
	return Node{Path: path, Attributes: sdk.Attributes{Sequence: sequence}}
}

// A queue continues with its next number, also where the server has none of Grove's own operations.
func TestQueueGoesOn(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, groveOps := range []bool{true, false} {
			s := start(t)
			s.kinds = groveOps
			err := s.write(s.plan(Options{}, withSequence("/q", 4000), Node{Path: "/q/job-0000000007"},
				withSequence("/unknown", SequenceUnknown), Node{Path: "/unknown/job-0000000041"}, Node{Path: "/unknown/t-1700000000"}, Node{Path: "/unknown/0171234567"}))
			got := []string{s.create("/q/job-", sdk.ModePersistentSequential, nil), s.create("/unknown/job-", sdk.ModePersistentSequential, nil)}
			if err != nil || !slices.Equal(got, []string{"/q/job-0000004000", "/unknown/job-0000000042"}) {
				t.Errorf("with Grove's operations %v: %q, %v", groveOps, got, err)
			}
			if steps := s.plan(Options{}, withSequence("/q", 4001)).Steps; len(steps) != 0 {
				t.Errorf("a counter that is high enough needs %v", steps)
			}
			err = s.write(s.plan(Options{}, withSequence("/far", 2e9)))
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
		err := s.write(s.plan(Options{}, Node{Path: "/q", Above: true}, Node{Path: "/q/job-0000000002"}))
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
		warnings := s.plan(Options{}, Node{Path: "/e", Data: []byte("lasting")}).Warnings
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
		err := s.write(s.plan(Options{}, withSequence("/q", SequenceUnknown), Node{Path: "/q/job-0000000002"}))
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
		s.client, s.Cluster.client, s.logins = owner, owner, config.Auth
		s.create("/db", sdk.ModePersistent, []sdk.ACL{{Perms: sdk.PermAll, Identity: self}})
		s.create("/z", sdk.ModePersistent, readOnly)
		public := Node{Path: "/db", Data: []byte("placeholder"), ACL: readOnly}
		err = s.write(s.plan(Options{}, public, Node{Path: "/z", Above: true}, Node{Path: "/z/a"}))
		if _, _, seen := stranger.Get(t.Context(), "/db"); err == nil || !errors.Is(seen, sdk.CodeNoAuth) {
			t.Errorf("after the error %v, a stranger reads with %v", err, seen)
		}
		plan := s.plan(Options{}, public)
		if err := s.write(plan); err != nil || plan.Steps[0].Do != "set" || !slices.Equal(s.node("/db").ACL, readOnly) {
			t.Errorf("the steps are %v: %v", plan.Steps, err)
		}
	})
}

// A new cluster gets the rules of the copy, and the nodes that are older than those rules.
func TestRulesComeLast(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		rule := Node{Path: "/grove/validators/never", Data: []byte(`{"cel": "false", "paths": ["/z/*"]}`)}
		if err := s.write(s.plan(Options{}, Node{Path: "/grove"}, Node{Path: "/grove/validators"}, rule, Node{Path: "/z"}, Node{Path: "/z/old"})); err != nil {
			t.Fatal(err)
		}
		if err := s.write(s.plan(Options{}, Node{Path: "/z"}, Node{Path: "/z/new"})); !errors.Is(err, sdk.CodeBadArguments) {
			t.Errorf("with the rule in force: %v", err)
		}
	})
}

// The third transaction meets an ACL. The trial says so, and the real run takes back what it has allowed itself.
func TestFailureInALaterTransaction(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		s.create("/z", sdk.ModePersistent, readOnly)
		nodes := []Node{{Path: "/a", ACL: readOnly}, {Path: "/a/b"}}
		for i := range 5 {
			nodes = append(nodes, Node{Path: fmt.Sprint("/a/b/", i), Data: large})
		}
		plan := s.plan(Options{}, append(nodes, Node{Path: "/z", Above: true}, Node{Path: "/z/a"})...)
		if err := s.write(plan); !errors.Is(err, sdk.CodeNoAuth) || !strings.HasPrefix(err.Error(), "6 of 10 changes are made") {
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
		plan := s.plan(Options{}, Node{Path: "/a", ACL: readOnly}, Node{Path: "/a/b"})
		s.server.LoseReplies("a", sdk.OpMulti, sdk.OpSetACL)
		if err := plan.Write(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "at least 0 of 3") || strings.Contains(err.Error(), "ACL") {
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
		plan := s.plan(Options{}, Node{Path: "/a", Data: []byte("secret"), ACL: private})
		var order []string
		for _, step := range plan.Steps {
			order = append(order, step.Do)
		}
		if err := s.write(plan); err != nil || !slices.Equal(order, []string{"acl", "set", "acl"}) {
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
		plan := s.plan(Options{Exact: true, Root: "/a", Delete: true}, Node{Path: "/a"}, Node{Path: "/a/new"},
			Node{Path: "/a/parent", Attributes: sdk.Attributes{Container: true}}, Node{Path: "/a/parent/child"}, Node{Path: "/a/taken", Data: large})
		err := s.write(plan)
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
		err := s.write(s.plan(Options{Exact: true, Root: "/c", Delete: true}, Node{Path: "/c", Attributes: sdk.Attributes{Container: true}}, Node{Path: "/c/k"}))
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
		if err := s.write(s.plan(Options{}, Node{Path: "/a", Data: data})); err != nil || len(s.node("/a").Data) != len(data) {
			t.Error(err)
		}
		if err := s.write(s.plan(Options{}, Node{Path: "/b", Data: append(data, 0)})); err == nil || !strings.Contains(err.Error(), "max_frame") {
			t.Errorf("with one byte more: %v", err)
		}
	})
}

// Deletes that need several transactions are no failure of the trial.
func TestTrialOfManyDeletes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := start(t)
		nodes := []Node{{Path: "/a"}, {Path: "/a/b"}}
		for i := range 600 {
			nodes = append(nodes, Node{Path: fmt.Sprintf("/a/b/%01000d", i)})
		}
		if err := s.write(s.plan(Options{}, nodes...)); err != nil {
			t.Fatal(err)
		}
		plan := s.plan(Options{Root: "/a", Delete: true}, nodes[0])
		if err := s.write(plan); err != nil || plan.Untried != 1 || s.node("/a/b") != nil {
			t.Errorf("%d steps are not tried: %v", plan.Untried, err)
		}
	})
}
