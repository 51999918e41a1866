package core

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// wordEngine is a sdk.Engine whose modules are a word that data may not begin with.
type wordEngine struct{ calls atomic.Int64 }

func (e *wordEngine) Load(_ context.Context, m sdk.Module) (sdk.Validator, error) {
	return &wordValidator{engine: e, name: m.Name, word: string(m.Code)}, nil
}

type wordValidator struct {
	engine     *wordEngine
	name, word string
}

func (v *wordValidator) Name() string { return v.name }

func (v *wordValidator) Validate(_ context.Context, w sdk.Write) error {
	v.engine.calls.Add(1)
	for i, op := range w.Ops {
		if strings.HasPrefix(string(op.Data), v.word) {
			return &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: "says " + v.word}
		}
	}
	return nil
}

// install puts a module and a rule into the tree, as any client can.
func (c *client) install(name, word, path string) sdk.Message {
	c.t.Helper()
	sum := sha256.Sum256([]byte(word))
	digest := hex.EncodeToString(sum[:])
	for _, parent := range []string{admit.Root, admit.RulesRoot, admit.ModuleRoot} {
		c.ask(create(parent, ""))
	}
	c.ask(create(admit.ModuleRoot+"/"+digest, fmt.Sprintf(`{"size":%d,"chunks":1}`, len(word))))
	c.ask(create(admit.ModuleRoot+"/"+digest+"/0000", word))
	rule := fmt.Sprintf(`{"module":%q,"paths":[%q]}`, digest, path)
	if m := c.ask(create(admit.RulesRoot+"/"+name, rule)); m.Code != sdk.CodeNodeExists {
		return m
	}
	return c.ask(set(admit.RulesRoot+"/"+name, rule))
}

func TestRuleHoldsOnEveryNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, &wordEngine{})
		var clients []*client
		for _, n := range c.nodes {
			clients = append(clients, openClient(t, n, sdk.Login{}))
		}
		clients[0].must(create("/config", ""))
		if m := clients[0].install("polite", "damn", "/config/**"); m.Code != sdk.OK {
			t.Fatal(m.Code)
		}
		for i, each := range clients {
			each.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
			each.must(create(fmt.Sprintf("/config/good%d", i), "hello"))
			if m := each.ask(create(fmt.Sprintf("/config/bad%d", i), "damn it")); m.Code != sdk.CodeBadArguments {
				t.Errorf("on %s: %v", c.nodes[i].cfg.ID, m.Code)
			}
			each.must(create(fmt.Sprintf("/elsewhere%d", i), "damn it"))
		}
		clients[1].must(sdk.Op{Kind: sdk.OpDelete, Path: admit.RulesRoot + "/polite", Version: sdk.AnyVersion})
		clients[1].must(create("/config/bad", "damn it"))
		c.agree()
	})
}

// Writers pipeline while the rule changes again and again on another node. Whatever was applied after a rule came into
// force, as the feed tells, that rule had admitted.
func TestNoWriteSlipsPastARule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, &wordEngine{})
		setter := openClient(t, c.nodes[0], sdk.Login{})
		setter.must(create("/config", ""))
		setter.must(create("/config/x", ""))
		setter.install("polite", "w0", "/config/**")
		words := 6
		ctx, stop := context.WithCancel(within(t))
		defer stop()
		writer := openClient(t, c.nodes[1], sdk.Login{})
		done := make(chan error, 1)
		go func() { done <- pipeline(ctx, writer, words) }()
		// In force from the zxid on: the word that is refused.
		forbidden := map[int64]string{}
		for i := range 30 {
			word := fmt.Sprintf("w%d", i%words)
			forbidden[setter.install("polite", word, "/config/**").Zxid] = word
		}
		stop()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		setter.must(create("/end", ""))
		c.agree()
		feed, err := c.nodes[2].Follow(within(t), sdk.Following{})
		if err != nil {
			t.Fatal(err)
		}
		checkAgainstRules(t, feed, forbidden)
	})
}

// pipeline keeps writes in flight until ctx ends, and then takes the replies that are due.
func pipeline(ctx context.Context, c *client, words int) error {
	dst := make([]sdk.Message, 64)
	for i, due := 0, 0; ; i++ {
		if ctx.Err() == nil {
			op := set("/config/x", fmt.Sprintf("w%d", i%words))
			if err := c.Submit(context.Background(), uint64(i), &op); err != nil {
				return err
			}
			due++
		}
		if ctx.Err() == nil && due < 32 {
			continue
		}
		if due == 0 {
			return nil
		}
		n, err := c.Next(within(c.t), dst)
		if err != nil {
			return err
		}
		due -= n
	}
}

func checkAgainstRules(t *testing.T, feed sdk.Feed, forbidden map[int64]string) {
	t.Helper()
	applied := 0
	for dst, end := make([]sdk.Transaction, 100), false; !end; {
		n, err := feed.Next(within(t), dst)
		if err != nil {
			t.Fatal(err)
		}
		for _, txn := range dst[:n] {
			applied++
			end = txn.Changes[0].Path == "/end"
			if word := inForce(forbidden, txn.Zxid); word != "" && string(txn.Changes[0].Data) == word {
				t.Errorf("zxid %#x sets %q, which was refused by then", txn.Zxid, word)
			}
		}
	}
	if applied < 100 {
		t.Errorf("only %d writes were checked", applied)
	}
}

// inForce is the word forbidden by the last rule before a zxid.
func inForce(forbidden map[int64]string, zxid int64) string {
	var latest int64
	for rule := range forbidden {
		if rule < zxid && rule > latest {
			latest = rule
		}
	}
	return forbidden[latest]
}

// judge is a sdk.Engine of one module, and its validator: a function.
type judge func(w sdk.Write) error

func (j judge) Load(context.Context, sdk.Module) (sdk.Validator, error) { return j, nil }
func (j judge) Name() string                                            { return "judge" }
func (j judge) Validate(_ context.Context, w sdk.Write) error           { return j(w) }

// enforce puts a rule over the path into force that reads so much.
func (c *client) enforce(path, reads string) {
	c.t.Helper()
	c.install("judge", "judge", path)
	rule := string(c.must(get(admit.RulesRoot + "/judge")).Result.Data)
	c.must(set(admit.RulesRoot+"/judge", strings.Replace(rule, `"paths"`, fmt.Sprintf(`"reads":%q,"paths"`, reads), 1)))
}

// growing lets numbers only grow.
func growing(w sdk.Write) error {
	if op := &w.Ops[0]; op.Old.Present && atoi(op.Data) <= atoi(op.Old.Data) {
		return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: "must grow"}
	}
	return nil
}

func atoi(data []byte) int {
	n, err := strconv.Atoi(string(data))
	if err != nil {
		panic(err) // the test writes numbers
	}
	return n
}

// One session sends growing numbers without waiting, and each is judged by the one before it. Then many sessions write
// at random, and still the number only grows.
func TestOldIsWhatTheWriteMeets(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, judge(growing))
		first := openClient(t, c.nodes[1], sdk.Login{})
		first.must(create("/n", "0"))
		first.enforce("/n", "old")
		for i := range 50 {
			op := set("/n", strconv.Itoa(i+1))
			if err := first.Submit(within(t), uint64(i), &op); err != nil {
				t.Fatal(err)
			}
		}
		for dst, due := make([]sdk.Message, 64), 50; due > 0; {
			n, err := first.Next(within(t), dst)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range dst[:n] {
				if due--; m.Code != sdk.OK {
					t.Errorf("write %d: %v", m.Cookie, m.Code)
				}
			}
		}
		done := make(chan error)
		for i, node := range c.nodes {
			writer, random := openClient(t, node, sdk.Login{}), rand.New(rand.NewPCG(uint64(i), 2))
			go func() {
				done <- scramble(writer, 100, func() sdk.Op { return set("/n", strconv.Itoa(random.IntN(1000))) }, new(atomic.Int64))
			}()
		}
		for range c.nodes {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		first.must(create("/end", ""))
		c.agree()
		last := -1
		c.replay(func(change sdk.Change) {
			if change.Path == "/n" {
				if n := atoi(change.Data); n <= last {
					t.Errorf("%d after %d", n, last)
				} else {
					last = n
				}
			}
		}, func(int64) {})
		if last < 50 {
			t.Errorf("the last number is %d", last)
		}
	})
}

// references lets a node below /routes only name an existing node below /services.
func references(w sdk.Write) error {
	op := &w.Ops[0]
	parent, _ := sdk.SplitPath(op.Path)
	no := &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: "dangling"}
	switch {
	case parent == "/routes" && op.Kind != sdk.OpDelete && !w.Tree.Get("/services/"+string(op.Data)).Present:
		return no
	case parent == "/services" && op.Kind == sdk.OpDelete:
		for _, route := range w.Tree.Children("/routes") {
			if "/services/"+string(w.Tree.Get("/routes/"+route).Data) == op.Path {
				return no
			}
		}
	}
	return nil
}

// Sessions on all nodes make and delete services and routes as they like, a few names between them. After every
// transaction, as the feed tells them, each route names a service that is there.
func TestReferencesHoldAtEveryZxid(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, judge(references))
		first := openClient(t, c.nodes[0], sdk.Login{})
		first.must(create("/services", ""))
		first.must(create("/routes", ""))
		first.enforce("/*/*", "tree")
		done := make(chan error)
		var applied atomic.Int64
		for i := range 6 {
			writer := openClient(t, c.nodes[i%3], sdk.Login{})
			writer.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
			random := rand.New(rand.NewPCG(uint64(i), 1))
			go func() { done <- scramble(writer, 150, func() sdk.Op { return anyReference(random) }, &applied) }()
		}
		for range 6 {
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		if applied.Load() < 50 {
			t.Errorf("only %d writes went through", applied.Load())
		}
		first.must(create("/end", ""))
		c.agree()
		services, routes := map[string]bool{}, map[string]string{}
		c.replay(func(change sdk.Change) { follow(services, routes, change) }, func(zxid int64) {
			for route, service := range routes {
				if !services[service] {
					t.Fatalf("zxid %#x: %s names %q, which is not there", zxid, route, service)
				}
			}
		})
	})
}

// scramble makes so many writes and counts what went through.
func scramble(c *client, writes int, next func() sdk.Op, applied *atomic.Int64) error {
	for range writes {
		m, err := c.try(next())
		if err != nil {
			return err
		}
		if m.Code == sdk.OK {
			applied.Add(1)
		}
	}
	return nil
}

func anyReference(random *rand.Rand) sdk.Op {
	service, route := fmt.Sprintf("s%d", random.IntN(3)), fmt.Sprintf("/routes/r%d", random.IntN(3))
	ops := []sdk.Op{
		create("/services/"+service, ""), {Kind: sdk.OpDelete, Path: "/services/" + service, Version: sdk.AnyVersion},
		create(route, service), set(route, service), {Kind: sdk.OpDelete, Path: route, Version: sdk.AnyVersion},
	}
	return ops[random.IntN(len(ops))]
}

// replay goes through the feed of the third node, each change and the end of each transaction, until /end is made.
func (c *testCluster) replay(change func(sdk.Change), done func(zxid int64)) {
	c.t.Helper()
	feed, err := c.nodes[2].Follow(within(c.t), sdk.Following{})
	if err != nil {
		c.t.Fatal(err)
	}
	for dst := make([]sdk.Transaction, 100); ; {
		n, err := feed.Next(within(c.t), dst)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, txn := range dst[:n] {
			for _, each := range txn.Changes {
				if each.Path == "/end" {
					return
				}
				change(each)
			}
			done(txn.Zxid)
		}
	}
}

// follow keeps what is there up to date.
func follow(services map[string]bool, routes map[string]string, change sdk.Change) {
	parent, name := sdk.SplitPath(change.Path)
	gone := change.Kind == sdk.Deleted
	switch {
	case parent == "/services" && gone:
		delete(services, name)
	case parent == "/services":
		services[name] = true
	case parent == "/routes" && gone:
		delete(routes, name)
	case parent == "/routes":
		routes[name] = string(change.Data)
	}
}

// endless is an engine of one module, which judges until it is told to stop.
type endless struct {
	began chan struct{}
	ended atomic.Bool
}

func (e *endless) Load(context.Context, sdk.Module) (sdk.Validator, error) { return e, nil }
func (e *endless) Name() string                                            { return "judge" }

func (e *endless) Validate(ctx context.Context, _ sdk.Write) error {
	close(e.began)
	<-ctx.Done()
	e.ended.Store(true)
	return ctx.Err()
}

// A validator that never answers is stopped when the caller of Submit gives up, and the write is not applied.
func TestJudgingEndsWithTheContextOfSubmit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		engine := &endless{began: make(chan struct{})}
		n := openNode(t, Config{ID: "n1", Engine: engine})
		c := openClient(t, n, sdk.Login{})
		c.must(create("/n", "0"))
		c.enforce("/n", "old")
		op := set("/n", "1")
		ctx, cancel := context.WithCancel(within(t))
		defer cancel()
		go func() { <-engine.began; cancel() }() // Submit judges, and returns only when its context ends
		if err := c.Submit(ctx, 1, &op); err != context.Canceled {
			t.Fatalf("Submit returns %v", err)
		}
		await(t, "the validator has stopped", engine.ended.Load)
		other := openClient(t, n, sdk.Login{})
		other.must(sdk.Op{Kind: sdk.OpSync, Path: "/n"})
		if got := other.must(get("/n")).Result.Data; string(got) != "0" {
			t.Errorf("the node has %q, although no validator has accepted it", got)
		}
	})
}

func put(path, data string) sdk.Op { return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data)} }

func deleteTree(path string) sdk.Op { return sdk.Op{Kind: sdk.OpDeleteTree, Path: path} }

func (c *client) grantLease(ttl time.Duration) int64 {
	return c.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: ttl.Milliseconds()}).Result.Attributes.Lease
}

// A rule sees the creates, sets and deletes that result from a put, a deleteTree or a lease.
func TestValidatorsJudgeCompoundWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.must(put("/app/keep/it", ""))
		c.putRule("keep", `{"cel": "false", "paths": ["/app/keep/*"], "kinds": ["delete"]}`)
		c.putRule("once", `{"cel": "false", "paths": ["/once/*"], "kinds": ["set"]}`)
		c.putRule("parent", `{"cel": "false", "paths": ["/closed"]}`)
		attach := put("/app/keep/it", "")
		attach.Lease = c.grantLease(time.Hour)
		held, stray := put("/app/keep/held", ""), set("/once/a", "")
		held.Lease, stray.Mode = c.grantLease(time.Hour), sdk.ModePersistentSequential
		stolen := held
		stolen.Lease = attach.Lease
		c.putRule("exact", `{"cel": "false", "paths": ["/once/a"], "kinds": ["set"], "order": -1}`)
		multi := func(ops ...sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: ops} }
		ops := []sdk.Op{
			put("/once/a", ""), put("/once/a", ""), put("/closed/a", ""), deleteTree("/app"), attach,
			multi(put("/x/y/z", ""), put("/once/b", ""), put("/once/b", "")), multi(deleteTree("/once"), put("/once/a", "")),
			held, held, stolen, stray,
		}
		want := []string{"", "exact 0", "parent 0", "keep 0", "keep 0", "once 2", "", "", "", "keep 0", "exact 0"}
		for i, m := range c.pipeline(ops...) {
			got := ""
			if r := m.Result.Refusal; r != nil {
				got = fmt.Sprint(r.Validator, " ", r.Op)
			}
			if got != want[i] || got == "" && m.Code != sdk.OK {
				t.Errorf("write %d: %v, refused by %q, want %q", i, m.Code, got, want[i])
			}
		}
		for _, op := range []sdk.Op{
			put(admit.RulesRoot+"/keep", "{}"), deleteTree(sdk.GroveRoot), put(sdk.LeasesRoot+"/1", ""),
			{Kind: sdk.OpPut, Path: "/a", Version: 7}, {Kind: sdk.OpPut, Path: "/a", TTL: 500}, {Kind: sdk.OpDeleteTree, Path: "/x", Version: 7},
		} {
			if m := c.ask(op); m.Code != sdk.CodeBadArguments {
				t.Errorf("%v %s: %v", op.Kind, op.Path, m.Code)
			}
		}
	})
}

// Many clients put one new node at once, and a rule allows no sets. Only the first put is a create.
func TestRacingPutsAreJudgedAsTheyAreApplied(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		first := openClient(t, n, sdk.Login{})
		first.putRule("once", `{"cel": "false", "paths": ["/once/*"], "kinds": ["set"]}`)
		var ops []sdk.Op
		for i := range 20 {
			ops = append(ops, put(fmt.Sprint("/once/", i), ""))
		}
		var writers sync.WaitGroup
		for range 8 {
			writer := openClient(t, n, sdk.Login{})
			writers.Go(func() { writer.pipeline(slices.Clone(ops)...) })
		}
		writers.Wait()
		for _, op := range ops {
			if version := first.must(get(op.Path)).Result.Stat.Version; version != 0 {
				t.Errorf("%s was set %d times", op.Path, version)
			}
		}
	})
}

// Leases and nodes with a time to live do not wait for the sweep of the containers.
func TestLeaseEndsWithoutItsSession(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Sweep: time.Hour})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.must(createTTL("/timed", time.Millisecond))
		op := sdk.Op{Kind: sdk.OpPut, Path: "/locks/a", Parents: sdk.ModeContainer}
		for op.Lease == 0 || c.ask(op).Code == sdk.CodeNoLease { // a starved test may miss its lease
			op.Lease = c.grantLease(time.Second)
		}
		c.must(sdk.Op{Kind: sdk.OpCloseSession})
		c = openClient(t, n, sdk.Login{})
		for _, path := range []string{"/timed", "/locks/a", sdk.LeasesRoot} {
			await(t, path+" is deleted", func() bool { return c.ask(get(path)).Code == sdk.CodeNoNode })
		}
		c.must(get("/locks"))
	})
}

func TestFeedAndSnapshotForAnIdentity(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := Config{ID: "n1", Dir: t.TempDir()}
		n := openNode(t, cfg)
		awaitLevel(t, n)
		ann, ben := sdk.Identity{Scheme: "digest", ID: "ann:a"}, sdk.Identity{Scheme: "digest", ID: "ben:b"}
		only := func(who sdk.Identity) []sdk.ACL { return []sdk.ACL{{Perms: sdk.PermAll, Identity: who}} }
		c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
		for _, op := range []sdk.Op{
			{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpPut, Path: "/ann", ACL: only(ann)}, {Kind: sdk.OpPut, Path: "/ben", ACL: only(ben)}}},
			put("/ben/gone", ""), remove("/ben/gone"),
			put("/ann/given", ""), {Kind: sdk.OpSetACL, Path: "/ann/given", ACL: only(ben), Version: -1}, put("/ann/given", ""),
			{Kind: sdk.OpPut, Path: "/ann/open", ACL: sdk.OpenACL()}, {Kind: sdk.OpSetACL, Path: "/ann/open", ACL: only(ann), Version: -1}, put("/end", ""),
		} {
			c.must(op)
		}
		follow := func(who ...sdk.Identity) (told []string, err error) {
			feed, err := n.FollowAs(t.Context(), who, sdk.Following{})
			for got := make([]sdk.Transaction, 1); err == nil && !slices.Contains(told, "created /end"); {
				if _, err = feed.Next(within(t), got); err == nil {
					for _, c := range got[0].Changes {
						if !sdk.Below(c.Path, sdk.ZooKeeperRoot) {
							told = append(told, c.Kind.String()+" "+c.Path)
						}
					}
				}
			}
			return told, err
		}
		for _, test := range []struct {
			who         []sdk.Identity
			feed, nodes string
		}{
			{nil, "acl /ann/open, created /end", "/ /end"},
			{[]sdk.Identity{ann}, "created /ann, acl /ann/given, created /ann/open, acl /ann/open, created /end", "/ /ann /ann/open /end"},
			{[]sdk.Identity{ben}, "created /ben, created /ben/gone, deleted /ben/gone, acl /ann/given, changed /ann/given, acl /ann/open, created /end", "/ /ann/given /ben /end"},
		} {
			if told, err := follow(test.who...); err != nil || strings.Join(told, ", ") != test.feed {
				t.Errorf("%v is told %q, %v", test.who, told, err)
			}
			snapshot, err := n.SnapshotAs(t.Context(), test.who, "/")
			if err != nil {
				t.Fatal(err)
			}
			nodes, paths := make([]sdk.Change, 100), []string(nil)
			count, _ := snapshot.Next(t.Context(), nodes)
			for _, node := range nodes[:count] {
				if !sdk.Below(node.Path, sdk.ZooKeeperRoot) {
					paths = append(paths, node.Path)
				}
			}
			if snapshot.Close(); strings.Join(paths, " ") != test.nodes {
				t.Errorf("%v is shown %q", test.who, paths)
			}
		}
		if err := (machine{n}).Restore(bytes.NewReader(capture(t, n))); err != nil {
			t.Fatal(err)
		}
		if told, err := follow(ben); !errors.Is(err, sdk.ErrCompacted) || !slices.Equal(told, []string{"created /ben"}) {
			t.Errorf("without the ACL of a deleted node, ben is told %q, %v", told, err)
		}
	})
}

// A put with a lease comes with a delete that happens later. Only a strict rule knows that the node stays until then.
func TestALeaseGetsAroundNoStrictRule(t *testing.T) {
	for _, strict := range []bool{false, true} {
		simulate(t, func(t *testing.T) {
			n := openNode(t, Config{ID: "n1"})
			awaitLevel(t, n)
			c := openClient(t, n, sdk.Login{})
			for _, path := range []string{"/services/web", "/services/idle", "/routes/r", "/group/a"} {
				c.must(put(path, "web"))
			}
			c.putRule("routes", fmt.Sprintf(`{"builtin": "references", "paths": ["/routes/*", "/services/*"], "strict": %v}`, strict))
			c.putRule("group", fmt.Sprintf(`{"builtin": "size", "paths": ["/group/*"], "settings": "/group - 1", "strict": %v}`, strict))
			leased := func(path, data string) sdk.Op {
				return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data), Lease: c.grantLease(time.Hour)}
			}
			c.must(leased("/routes/r", "web"))
			for i, op := range []sdk.Op{leased("/routes/r", "none"), leased("/services/idle", ""), multiOf(leased("/group/a", ""), put("/group/b", ""))} {
				if m := c.pipeline(op)[0]; (m.Result.Refusal != nil) != strict || !strict && m.Code != sdk.OK {
					t.Errorf("strict %v, write %d: %v, %v", strict, i, m.Code, m.Result.Refusal)
				}
			}
			if strict {
				c.must(multiOf(put("/group/b", ""), deleteTree("/group/a")))
			}
		})
	}
}

func ruleInMode(mode, pattern, message string) string {
	return fmt.Sprintf(`{"cel":%q,"mode":%q,"paths":[%q],"message":%q}`, notBad, mode, pattern, message)
}

func expectCounts(t *testing.T, n *Node, who []sdk.Identity, want string) {
	t.Helper()
	all := n.DenialCounts(within(t), who)
	var got []string
	for _, c := range all.Counts {
		got = append(got, fmt.Sprintf("%d %s %s", c.Count, c.Path, c.Reason))
	}
	for id := range all.Missing {
		got = append(got, "without "+id)
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("the counts are %q, want %s", got, want)
	}
}

func TestRuleTotalsCountTheWritesOfAllMembers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		asked, f := c.nodes[leader], followers[0]
		awaitLevel(t, asked)
		who := sdk.Login{Identities: []sdk.Identity{sdk.Super}}
		here, there := openClient(t, asked, who), openClient(t, c.nodes[f], who)
		there.mustPutRule("r", ruleInMode("audit", "/*", "no"))
		there.must(create("/nightly", "bad"))
		here.must(create("/web", "bad"))
		if totals, missing := asked.RuleTotals(t.Context(), who.Identities); totals["r"]["audited"] != 2 || len(missing) > 0 {
			t.Errorf("got %v without %v", totals, missing)
		}
		c.stop(f)
		totals, missing := asked.RuleTotals(t.Context(), who.Identities)
		if totals["r"]["audited"] != 1 || !slices.Equal(missing, []string{c.list[f].ID}) {
			t.Errorf("after a member has stopped, got %v without %v", totals, missing)
		}
	})
}

func TestAuditCountsOfAllMembersSurviveARestart(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		asked, f := c.nodes[leader], followers[0]
		awaitLevel(t, asked)
		who := sdk.Login{Identities: []sdk.Identity{sdk.Super}}
		here, there := openClient(t, asked, who), openClient(t, c.nodes[f], who)
		there.mustPutRule("r", ruleInMode("audit", "/*", "draft"))
		there.mustPutRule("r", ruleInMode("audit", "/*", "no"))
		there.must(create("/nightly", "bad"))
		here.must(create("/web", "bad"))
		there.must(multiOf(create("/good", ""), set("/web", "bad")))
		c.stop(f)
		expectCounts(t, asked, nil, "1 /web no, without "+c.list[f].ID)
		c.restart(f)
		c.agree()
		expectCounts(t, asked, nil, "1 /nightly no, 2 /web no")

		c.stop(f)
		if err := os.Truncate(filepath.Join(c.dirs[f], "denial-counts"), 20); err != nil {
			t.Fatal(err)
		}
		c.restart(f)
		c.agree()
		expectCounts(t, asked, nil, "1 /web no, without "+c.list[f].ID)
	})
}

func TestAuditCountsBelongToOneDefinitionAndOneTeam(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		ruby, who := w.as("ruby"), w.login("ruby")
		install := func(mode, message string) { ruby.mustPutRule("red:r", ruleInMode(mode, "/apps/red/*", message)) }
		install("audit", "no")
		ruby.must(celRule("red:z", "/apps/red/refused", notBad))
		ruby.gets(sdk.CodeBadArguments, create("/apps/red/refused", "bad"))
		ruby.ask(multiOf(create("/apps/red/dry", "bad"), sdk.Op{Kind: sdk.OpCheck, Path: "dry-run", Version: sdk.AnyVersion}))
		ruby.must(create("/apps/red/a", "bad"))
		install("enforce", "no")
		expectCounts(t, w.node, who, "1 /apps/red/a no")
		expectCounts(t, w.node, w.login("bill"), "")
		expectCounts(t, w.node, nil, "")

		install("audit", "never")
		ruby.must(create("/apps/red/b", "bad"))
		expectCounts(t, w.node, who, "1 /apps/red/b never")
		install("audit", "no")
		ruby.must(create("/apps/red/c", "bad"))
		expectCounts(t, w.node, who, "1 /apps/red/c no")
		ruby.must(deleteOf(admit.RulesRoot + "/red:r"))
		install("audit", "no")
		expectCounts(t, w.node, who, "")
	})
}

func TestAuditCountsStartAgainInANewSpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.mustPutRule("r", ruleInMode("audit", "/apps/*/*", "no"))
		w.root.must(create("/apps/red/a", "bad"))
		w.root.must(deleteOf("/apps/red/a"))
		w.do(access.Request{Do: access.RemoveSpace, Name: "red", Force: true})
		w.do(access.Request{Do: access.AddSpace, Name: "red", Path: "/apps/red"})
		w.do(access.Request{Do: access.ChangeAccount, Name: "nora", Roles: []string{"red.owner"}})
		expectCounts(t, w.node, w.login("nora"), "")
		w.root.must(create("/apps/red/a", "bad"))
		expectCounts(t, w.node, w.login("nora"), "1 /apps/red/a no")
		expectCounts(t, w.node, []sdk.Identity{sdk.Super}, "2 /apps/red/a no")
	})
}

func TestAuditCountsSurviveANewExclusion(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		rule := ruleInMode("audit", "/apps/*/*", "no")
		w.root.mustPutRule("r", rule)
		w.root.must(create("/apps/red/a", "bad"))
		w.root.mustPutRule("r", `{"exclude":["/apps/red/lock"],`+rule[1:])
		w.root.must(create("/apps/red/lock", "bad"))
		expectCounts(t, w.node, []sdk.Identity{sdk.Super}, "1 /apps/red/a no")
	})
}

// heldEngine loads its first module at once, and each later one when the test sends the outcome.
type heldEngine struct {
	wordEngine
	loads    atomic.Int64
	outcomes chan error
}

func (e *heldEngine) Load(ctx context.Context, m sdk.Module) (v sdk.Validator, err error) {
	if e.loads.Add(1) > 1 {
		select {
		case err = <-e.outcomes:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err != nil {
		return nil, err
	}
	return e.wordEngine.Load(ctx, m)
}

// readiness returns the sorted states of the members.
func (c *client) readiness(rule string, zxid int64) string {
	c.t.Helper()
	reply := c.ask(sdk.Op{Kind: sdk.OpReconfig, Members: new(ReadinessRequest{Rules: []string{rule}, Zxid: zxid}.Reshape())})
	var members []MemberReadiness
	if err := json.Unmarshal(reply.Result.Data, &members); err != nil {
		c.t.Fatal(reply.Code, err)
	}
	var states []string
	for _, m := range members {
		states = append(states, strings.TrimSpace(m.State+" "+m.Rule+" "+m.Error))
	}
	slices.Sort(states)
	return strings.Join(states, ", ")
}

func TestReadinessOfARuleOnEachMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		engine := &heldEngine{outcomes: make(chan error)}
		c := openCluster(t, engine)
		leader, followers := c.leader()
		author := openClient(t, c.nodes[leader], sdk.Login{})
		zxid := author.install("polite", "damn", "/config/**").Zxid
		expect := func(zxid int64, want string) {
			t.Helper()
			await(t, want, func() bool { return author.readiness("polite", zxid) == want })
		}
		expect(zxid, "compiling polite, compiling polite, ready")
		engine.outcomes <- nil
		expect(zxid, "compiling polite, ready, ready")
		engine.outcomes <- errors.New("no room")
		expect(zxid, "failed polite no room, ready, ready")
		c.stop(followers[0])
		expect(zxid+1000, "behind, behind, down")
	})
}

func TestReadinessIsForThoseWhoMayReadTheRule(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.as("ruby").installScript("red:", "polite", "damn", "/apps/red/*")
		for account, want := range map[string]string{"ruby": "ready", "ada": "ready", "bill": "", "": ""} {
			if got := w.as(account).readiness("red:polite", 0); got != want {
				t.Errorf("%q gets %q, want %q", account, got, want)
			}
		}
	})
}
