//go:build upgrade

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// clients use everything that a server keeps for them. Their sessions stay open while the server changes its program.
type clients struct {
	t              *testing.T
	server         *server
	release, today *version
	ann, bob       *client.Client // ann has logged in
	super          *client.Client
	rounds         int // calls of goOn
}

var (
	annsLogin = client.Credential{Scheme: "digest", Secret: []byte("ann:secret")}
	annsOwn   = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}
)

// openSessions has the clients create what they keep. The server runs the release, or follows a leader that does. A
// validator with settings, which may read the tree, refuses data below /refused.
func openSessions(t *testing.T, s *server, release, today *version, validator string) *clients {
	t.Helper()
	c := &clients{t: t, server: s, release: release, today: today, ann: s.dial(annsLogin), bob: s.dial(), super: s.dial(super)}
	s.command(release, "history", "on", "/config", "--keep", "50", "--age", "36500d")
	limits := filepath.Join(t.TempDir(), "limits.txt")
	if err := os.WriteFile(limits, []byte("/refused/* 0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.command(release, "validator", "install", "size", "--module", validator, "--path", "/refused/**", "--reads", "tree", "--settings", limits)
	for _, node := range []struct {
		k    *client.Client
		path string
		data []byte
		mode sdk.CreateMode
		acl  []sdk.ACL
	}{
		{c.bob, "/config", nil, sdk.ModePersistent, nil},
		{c.bob, "/config/app", []byte(`{"round": 0}`), sdk.ModePersistent, nil},
		{c.bob, "/empty", []byte{}, sdk.ModePersistent, nil},
		{c.bob, "/binary", []byte{0, 0xff}, sdk.ModePersistent, nil},
		{c.ann, "/private", []byte("of ann"), sdk.ModePersistent, annsOwn},
		{c.bob, "/shared", nil, sdk.ModePersistent, []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone},
			{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "ip", ID: "127.0.0.0/8"}}, {Perms: sdk.PermWrite, Identity: sdk.Identity{Scheme: "x509", ID: "CN=ann"}}}},
		{c.bob, "/queue", nil, sdk.ModePersistent, nil},
		{c.bob, "/container", nil, sdk.ModeContainer, nil},
		{c.bob, "/container/child", nil, sdk.ModePersistent, nil},
		{c.bob, "/limited", nil, sdk.ModePersistent, nil},
		{c.bob, "/zookeeper/quota/limited", nil, sdk.ModePersistent, nil},
		{c.bob, "/zookeeper/quota/limited/zookeeper_limits", []byte("count=-1,bytes=-1=;byteHardLimit=100;countHardLimit=-1"), sdk.ModePersistent, nil},
		{c.bob, "/zookeeper/quota/limited/zookeeper_stats", nil, sdk.ModePersistent, nil},
		{c.bob, "/watched", nil, sdk.ModePersistent, nil},
		{c.bob, "/bob", []byte("is here"), sdk.ModeEphemeral, nil},
		{c.ann, "/private/ann", nil, sdk.ModeEphemeralSequential, annsOwn},
	} {
		create := func() error { return errorOf(node.k.Create(t.Context(), node.path, node.data, node.mode, node.acl)) }
		must(t, answered(t, create, sdk.CodeNodeExists))
	}
	must(t, answered(t, func() error { return errorOf(c.ann.SetACL(t.Context(), "/private", annsOwn, 0)) }, sdk.CodeBadVersion))
	multi := []sdk.Op{
		{Kind: sdk.OpCreateTTL, Path: "/lasting", ACL: sdk.OpenACL(), Mode: sdk.ModeTTL, TTL: 1<<40 - 1},
		{Kind: sdk.OpCreate, Path: "/multi", Data: []byte("1"), ACL: sdk.OpenACL()},
		{Kind: sdk.OpSetData, Path: "/multi", Data: []byte("2"), Version: 0},
		{Kind: sdk.OpCheck, Path: "/multi", Version: 1},
		{Kind: sdk.OpDelete, Path: "/container/child", Version: 0},
		{Kind: sdk.OpCreate, Path: "/container/other", ACL: sdk.OpenACL()},
	}
	must(t, answered(t, func() error { return errorOf(c.bob.Multi(t.Context(), multi...)) }, sdk.CodeNodeExists))
	return c
}

// goOn has the clients do what they did before, in the same sessions, and see that the server still knows everything.
func (c *clients) goOn() {
	c.t.Helper()
	c.rounds++
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*patience)
	defer cancel()

	// Sessions and their nodes, and a watch.
	for path, owner := range map[string]*client.Client{"/bob": c.bob, "/private/ann0000000000": c.ann} {
		stat, _, err := owner.Exists(ctx, path)
		c.want(path+" belongs to its session", err == nil && stat.EphemeralOwner == owner.SessionID(), err)
	}
	_, _, watch, err := c.ann.GetW(ctx, "/watched")
	c.want("a watch", err == nil, err)

	// A large node.
	large := sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprint("/large", c.rounds), Data: slices.Repeat([]byte("grove "), 100_000), ACL: sdk.OpenACL()}
	must(c.t, do(c.t, c.bob, large, sdk.CodeNodeExists))

	// Permissions.
	_, _, err = c.bob.Get(ctx, "/private")
	c.want("bob cannot read what is ann's", errors.Is(err, sdk.CodeNoAuth), err)
	err = set(c.t, c.ann, "/private", fmt.Append(nil, c.rounds), sdk.AnyVersion)
	c.want("ann writes what is hers", err == nil, err)

	// Counters of sequential nodes.
	var jobs []string
	eventually(c.t, "the queue has another job", func() bool {
		if _, err := c.bob.Create(ctx, "/queue/job-", nil, sdk.ModePersistentSequential, nil); !errors.Is(err, client.ErrUnknownOutcome) {
			must(c.t, err)
		}
		catchUp(c.t, c.bob)
		jobs, _, err = c.bob.Children(ctx, "/queue")
		must(c.t, err)
		return len(jobs) >= c.rounds
	})
	c.want("the next job", slices.Max(jobs) == fmt.Sprintf("job-%010d", c.rounds-1), jobs)

	// The validator.
	err = answered(c.t, func() error {
		return errorOf(c.bob.CreateParents(ctx, "/refused/data", []byte("1"), sdk.ModePersistent, nil))
	})
	c.want("the validator refuses data", errors.Is(err, sdk.CodeBadArguments), err)

	// Quotas.
	err = set(c.t, c.bob, "/limited", make([]byte, 101), sdk.AnyVersion)
	c.want("the quota is enforced", errors.Is(err, sdk.CodeQuotaExceeded), err)

	// History, as the programs of both versions read it.
	err = set(c.t, c.bob, "/config/app", fmt.Appendf(nil, `{"round": %d}`, c.rounds), int32(c.rounds-1))
	c.want("the next version of /config/app", err == nil, err)
	for _, v := range []*version{c.release, c.today} {
		changes := strings.Count(c.server.command(v, "history", "--json", "/config/app"), `"kind":`)
		c.want("the history has all changes", changes == c.rounds+1, changes)
		first := c.server.command(v, "get", "--version", "0", "/config/app")
		c.want("the first version of /config/app", first == `{"round": 0}`+"\n", first)
	}

	// The watch, and a subscriber of NATS that was away.
	err = set(c.t, c.bob, "/watched", fmt.Append(nil, c.rounds), int32(c.rounds-1))
	c.want("/watched is written", err == nil, err)
	event, ok := <-watch.Event()
	c.want("the watch fires", ok && event.Path == "/watched", event)
	c.server.awaitStream(1)
	out, err := exec.CommandContext(ctx, c.release.program("nats-worker"), "-url", "nats://"+c.server.NATS, "-n", "1", "grove.changed.watched").Output()
	c.want("the subscriber gets what it has not had", err == nil && strings.HasSuffix(string(out), fmt.Sprintf("%q\n", fmt.Sprint(c.rounds))), string(out), err)
}

func (c *clients) want(what string, holds bool, got ...any) {
	c.t.Helper()
	if !holds {
		c.t.Errorf("%s, round %d: not so: %s: %v", c.server.ID, c.rounds, what, fmt.Sprint(got...))
	}
}

// tree describes every node of a server: its stat, its ACL and its data.
func tree(t *testing.T, k *client.Client) map[string]string {
	t.Helper()
	return subtree(t, k, "/")
}

// subtree is tree from a root down.
func subtree(t *testing.T, k *client.Client, root string) (nodes map[string]string) {
	t.Helper()
	nodes = make(map[string]string)
	for open := []string{root}; len(open) > 0; {
		path := open[0]
		data, stat, err := k.Get(t.Context(), path)
		children, _, failed := k.Children(t.Context(), path)
		acl, _, refused := k.GetACL(t.Context(), path)
		if err := errors.Join(err, failed, refused); errors.Is(err, sdk.CodeNoNode) { // deleted since its parent was read
			open = open[1:]
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		text, err := json.Marshal([]any{stat, acl, data})
		if err != nil {
			t.Fatal(err)
		}
		nodes[path] = string(text)
		for _, child := range children {
			open = append(open, sdk.JoinPath(path, child))
		}
		open = open[1:]
	}
	return nodes
}

// sameTree compares two trees, and prints some of the differences.
func sameTree(t *testing.T, what string, got, want map[string]string) {
	t.Helper()
	var different []string
	for path := range got {
		if got[path] != want[path] {
			different = append(different, path)
		}
	}
	for path := range want {
		if got[path] == "" {
			different = append(different, path)
		}
	}
	slices.Sort(different)
	for _, path := range different[:min(len(different), 3)] {
		t.Errorf("%s: %d nodes are different, such as %s:\ngot  %.400s\nwant %.400s", what, len(different), path, got[path], want[path])
	}
}
