package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// The pipeline may neither list the history nor read its policy, and the change log has the deleted file only on disk.
func TestPipelineUndoesItsImport(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t, "--feed.max_age=5s", "--feed.disk_bytes=64MiB")
		c.as("ann", "history", "on", "/shop")
		c.as("ann", "create", "/shop/config")
		c.as("ann", "role", "add", "shop.publisher", "/shop/config:crwd")
		c.as("ann", "user", "add", "shop.pipeline", "--service", "--role", "shop.publisher", "--no-password")
		clitest.WriteFile(t, ".", "token", c.as("ann", "token", "create", "shop.pipeline"))
		pipeline := "--server 127.0.0.1:2281 --tls-ca " + sharedAuthority + " --token @token "
		publish := strings.Fields(pipeline + "import config /shop/config --delete --host-mode 0600")
		clitest.WriteFile(t, ".", "config/db/pool", "good")
		c.must(publish)
		if err := os.Rename("config/db", "config/typo"); err != nil {
			t.Fatal(err)
		}
		_, stderr, _ := runGrove(t, publish...)
		undo := regexp.MustCompile(`(?m)^to undo: grove (.*) (rollback .*)$`).FindStringSubmatch(stderr)
		if undo == nil {
			t.Fatalf("the import prints %q", stderr)
		}
		time.Sleep(10 * time.Second)
		c.as("bob", "create", "/zebra/later")

		_, stderr, status := runGrove(t, append(c.login("bob"), strings.Fields(undo[2])...)...)
		if status != 1 || !strings.Contains(stderr, "needs the permission to read") || strings.Contains(stderr, "typo") {
			t.Errorf("another team: status %d, %s", status, stderr)
		}
		c.must(strings.Fields(undo[1] + " " + undo[2]))
		if got := c.as("ann", "ls", "/shop/config") + c.as("ann", "get", "/shop/config/db/pool"); !strings.HasPrefix(got, "db\ngood") {
			t.Errorf("after the rollback: %q", got)
		}
		if _, stderr, _ = runGrove(t, strings.Fields(pipeline+"history /shop/config/none")...); strings.Contains(stderr, "history on") {
			t.Errorf("the history is on: %s", stderr)
		}
	})
}

// A move is one transaction with two paths. Its revert at one path would delete the only copy, or make a second copy.
func TestRevertOfAMoveNeedsBothPaths(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		lastZxid := func(user, path string) string {
			return regexp.MustCompile(`0x\w+`).FindString(c.as(user, "history", "-r", path, "--limit", "1"))
		}
		refused := func(line string, wants ...string) string {
			t.Helper()
			stdout, stderr, status := runGrove(t, append(c.login("ann"), strings.Fields(line)...)...)
			for _, want := range wants {
				if status != 1 || !strings.Contains(stdout+stderr, want) {
					t.Fatalf("%s: status %d without %q: %s%s", line, status, want, stdout, stderr)
				}
			}
			return stdout + stderr
		}
		c.as("ann", "history", "on", "/shop")
		c.as("ann", "create", "-p", "/shop/old/db", "data")
		before := lastZxid("ann", "/shop")
		c.as("ann", "mv", "/shop/old", "/shop/new")
		moved := lastZxid("ann", "/shop")
		refused("rollback /shop/new --revert "+moved, "left out: deleted /shop/old/db\n", "revert it at /shop, or add --partial")
		refused("rollback /shop/new --dry-run --revert "+moved, "--partial")
		refused("rollback /shop/new -r --to "+before, "may have been moved here", "--partial")
		c.as("ann", "rollback", "/shop", "--revert", moved)
		if got := c.as("ann", "ls", "/shop") + c.as("ann", "get", "/shop/old/db"); !strings.HasPrefix(got, "old\ndata") {
			t.Errorf("after the revert: %q", got)
		}

		c.as("bob", "create", "/zebra/secret", "gift")
		c.as("admin", "mv", "/zebra/secret", "/shop/gift", "--allow-new-readers")
		revert := "rollback /shop/gift --revert " + lastZxid("ann", "/shop")
		if said := refused(revert+" --json", `"hidden":true`, "nodes that this login may not read", "at neither path"); strings.Contains(said, "zebra") {
			t.Errorf("the refusal names a node of another team: %s", said)
		}
		c.as("ann", strings.Fields(revert+" --partial")...)
	})
}

func TestUndoOfAMoveHasTheFlagsThatItNeeds(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.as("bob", "create", "/zebra/box", "--container")
		c.as("bob", "create", "/zebra/box/db", "data")
		_, stderr, _ := runGrove(t, append(c.login("admin"), "mv", "/zebra/box/db", "/shop/db", "--allow-new-readers")...)
		undo := regexp.MustCompile(`(?m)^to undo: grove (.*)$`).FindStringSubmatch(stderr)
		if undo == nil {
			t.Fatalf("the move prints %q", stderr)
		}
		time.Sleep(3 * time.Minute) // the empty container disappears
		c.must(strings.Fields(undo[1]))
		if got := c.as("bob", "get", "/zebra/box/db"); !strings.HasPrefix(got, "data") {
			t.Errorf("after the undo: %q", got)
		}
	})
}

func TestAMoveThatClosesNodesPrintsNoUndo(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.as("admin", "create", "/home", "", "--acl", "sasl:ann:cdrwa")
		c.as("ann", "create", "/shop/service", "data")
		_, stderr, status := runGrove(t, append(c.login("ann"), "mv", "/shop/service", "/home/service")...)
		if status != 0 || strings.Contains(stderr, "to undo: ") || !strings.Contains(stderr, "a move back keeps the new ACLs") {
			t.Errorf("status %d: %s", status, stderr)
		}
	})
}

// The default profile or a variable may name production by the time that the user runs the printed command.
func TestUndoNamesTheClusterOfTheChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		for _, name := range []string{"prod", "staging"} {
			w.works("login 127.0.0.1 --user ann:secret --fingerprint "+w.fingerprint+" --profile "+name, "")
		}
		w.works("history on /shop", "")
		w.works("create -p /shop/a/x 1", "")
		w.works("mv /shop/a /shop/b", "to undo: grove --profile staging mv /shop/b /shop/a\n")
		w.works("cp -r /shop/b /shop/c", "to undo: grove --profile staging rollback /shop/c ")
		w.works("mv /shop/b /shop/a --profile prod", "to undo: grove --profile prod mv ")
		w.expect(1, "", "cp -r --from-profile staging /shop/a /shop/a/in", "overlap")
		for _, line := range []string{"diff -r /shop/a /shop/c", "cp -r /shop/a /shop/c", "find /shop", "du /shop", "profile list", "profile use prod"} {
			w.works(line+" --json", `^[[{].*\n`)
		}
		t.Setenv("GROVE_PROFILE", strings.Fields(adminProfile)[1])
		t.Setenv("GROVE_SERVER", "127.0.0.1:2281")
		w.works("mv /shop/a /shop/b", "to undo: grove"+adminProfile+" mv ")
		t.Setenv("GROVE_PROFILE", clitest.TempFile(t, "tls: true\n"))
		w.works("mv /shop/b /shop/a --user ann:secret --tls-ca "+sharedAuthority, "to undo: grove --profile .* --server 127.0.0.1:2281 ")
	})
}

// rollbackCase prepares a subtree, and then a user restores version 0 of a node in it.
type rollbackCase struct {
	name    string
	prepare func(s *subtree)
	user    string // "" for a client without a login
	path    string // below the subtree; "/n" if empty
	reason  string // part of the error; "" if the rollback succeeds
	nodes   string // the subtree afterwards, as subtree.describe prints it
}

var (
	oldData   = []byte(`"old"`)
	ownerOnly = sdk.ACL{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}
	allRead   = sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Anyone}
	bobReads  = sdk.ACL{Perms: sdk.PermRead, Identity: digest.Identity([]byte("bob:secret"))}
)

// deletedAs returns a preparation that creates /n in a mode, and deletes it.
func deletedAs(kind sdk.OpKind, mode sdk.CreateMode, ttl time.Duration) func(*subtree) {
	return func(s *subtree) {
		made := s.do(sdk.Op{Kind: kind, Path: "/n", Data: oldData, Mode: mode, TTL: ttl.Milliseconds(), ACL: sdk.OpenACL()})
		s.delete(strings.TrimPrefix(made.Path, s.root))
	}
}

// restoredNode describes an open, persistent node /n with the old data.
const restoredNode = `/n "old" v0 open`

var rollbackCases = []rollbackCase{
	{name: "existing", nodes: `/n "old" v2 open`, prepare: func(s *subtree) { s.create("/n", oldData).set("/n") }},
	{name: "existing ephemeral", nodes: `/n "old" v2 open ephemeral`, prepare: func(s *subtree) {
		s.do(sdk.Op{Kind: sdk.OpCreate, Path: "/n", Data: oldData, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		s.set("/n")
	}},
	{name: "deleted", nodes: restoredNode, prepare: deletedAs(sdk.OpCreate, sdk.ModePersistent, 0)},
	{name: "ephemeral", nodes: restoredNode, prepare: deletedAs(sdk.OpCreate, sdk.ModeEphemeral, 0)},
	{name: "container", nodes: restoredNode, prepare: deletedAs(sdk.OpCreateContainer, sdk.ModeContainer, 0)},
	{name: "TTL", nodes: restoredNode, prepare: deletedAs(sdk.OpCreateTTL, sdk.ModeTTL, time.Hour)},
	{name: "sequential", path: "/n0000000000", nodes: `/n0000000000 "old" v0 open`,
		prepare: deletedAs(sdk.OpCreate, sdk.ModePersistentSequential, 0)},
	{name: "null data", nodes: "/n null v2 open", prepare: func(s *subtree) { s.create("/n", nil).set("/n") }},
	{name: "empty data", nodes: "/n 0 bytes v0 open", prepare: func(s *subtree) { s.create("/n", []byte{}).delete("/n") }},
	{name: "large data", nodes: "/n 1048400 bytes v0 open", prepare: func(s *subtree) { s.create("/n", make([]byte, 1048400)).delete("/n") }},
	{name: "odd name", path: "/a.b %2F 中", nodes: `/a.b %2F 中 "old" v0 open`,
		prepare: func(s *subtree) { s.create("/a.b %2F 中", oldData).delete("/a.b %2F 中") }},
	{name: "created again", nodes: `/n "old" v2 open`,
		prepare: func(s *subtree) { s.create("/n", oldData).delete("/n").create("/n", oldData).set("/n") }},
	{name: "created again with other data", nodes: `/n "new" v1 open`, reason: "have version 0; choose one of the numbers 0 2",
		prepare: func(s *subtree) { s.create("/n", []byte("first")).delete("/n").create("/n", oldData).set("/n") }},
	{name: "no history", reason: "the history is on, but keeps no change of this node", prepare: func(*subtree) {}},
	{name: "version no longer kept", reason: "does not have version 0; it has: 1 2 3 4 5", nodes: `/n "new" v5 open`,
		prepare: func(s *subtree) { s.create("/n", oldData).set("/n").set("/n").set("/n").set("/n").set("/n") }},

	{name: "missing parents", path: "/a/b/n", nodes: `/a null v0 open; /a/b null v0 open; /a/b/n "old" v0 open`,
		prepare: func(s *subtree) {
			s.create("/a", oldData).create("/a/b", oldData).create("/a/b/n", oldData).delete("/a/b/n", "/a/b", "/a")
		}},
	{name: "private parent", user: "alice", path: "/a/n", nodes: `/a null v0 alice=31; /a/n "old" v0 alice=31`,
		prepare: func(s *subtree) {
			s.create("/a", oldData, ownerOnly).create("/a/n", oldData, ownerOnly).delete("/a/n", "/a")
		}},
	{name: "parent of another user", user: "bob", path: "/a/n", nodes: `/a null v0 open; /a/n "old" v0 open`,
		prepare: func(s *subtree) { s.create("/a", oldData, ownerOnly).create("/a/n", oldData).delete("/a/n", "/a") }},
	{name: "closed parent", path: "/a/b/n", reason: "not authorized", nodes: `/a "old" v0 alice=31 anyone=1`, prepare: func(s *subtree) {
		s.create("/a", oldData, ownerOnly, allRead).create("/a/b", oldData).create("/a/b/n", oldData).delete("/a/b/n", "/a/b")
	}},
	{name: "ephemeral parent", path: "/a/n", reason: sdk.CodeNoChildrenForEphemerals.Error(), nodes: "/a null v0 open ephemeral",
		prepare: func(s *subtree) {
			s.create("/a", oldData).create("/a/n", oldData).delete("/a/n", "/a")
			s.do(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		}},

	{name: "read-only node", reason: "not authorized", nodes: `/n "new" v1 alice=31 anyone=1`,
		prepare: func(s *subtree) { s.create("/n", oldData, ownerOnly, allRead).set("/n") }},
	{name: "private node of another user", user: "bob", reason: "not authorized",
		prepare: func(s *subtree) { s.create("/n", oldData, ownerOnly).delete("/n") }},
	{name: "version from before the permission", user: "bob", reason: "does not have version 0; it has: 1", nodes: `/n "new" v1 open`,
		prepare: func(s *subtree) {
			s.create("/n", oldData, ownerOnly).do(sdk.Op{Kind: sdk.OpSetACL, Path: "/n", ACL: sdk.OpenACL(), Version: sdk.AnyVersion})
			s.set("/n")
		}},
	{name: "deleted read-only node", user: "alice", nodes: `/n "old" v0 alice=31 anyone=1`,
		prepare: func(s *subtree) { s.create("/n", oldData, ownerOnly, allRead).delete("/n") }},
	{name: "deleted read-only parent", user: "super", path: "/a/n", nodes: `/a null v0 alice=31 anyone=1; /a/n "old" v0 anyone=1`,
		prepare: func(s *subtree) {
			s.create("/a", oldData, ownerOnly, allRead).create("/a/n", oldData, allRead).delete("/a/n", "/a")
		}},
	{name: "hidden reader", user: "alice", reason: "the user digest:bob could read this node, and only a user of auth.super can give it back",
		prepare: func(s *subtree) { s.create("/n", oldData, ownerOnly, bobReads).delete("/n") }},
	{name: "hidden reader and super", user: "super", nodes: `/n "old" v0 alice=31 bob=1`,
		prepare: func(s *subtree) { s.create("/n", oldData, ownerOnly, bobReads).delete("/n") }},

	// A validator requires JSON in every node /json and below it.
	{name: "validator and parent", path: "/json/n", nodes: `/json {} v0 open; /json/n "old" v0 open`,
		prepare: func(s *subtree) { s.create("/json", oldData).create("/json/n", oldData).delete("/json/n", "/json") }},
	{name: "validator refuses", path: "/json", reason: "schema: ", nodes: `/json "new" v1 open`,
		prepare: func(s *subtree) { s.create("/json", []byte("{")).set("/json") }},
}

// TestRollbackByCommandAndHTTP prepares each case twice, restores one copy with the command and the other over HTTP, and
// expects the same nodes and the same reason. Before that, both must list the same changes.
func TestRollbackByCommandAndHTTP(t *testing.T) {
	t.Parallel()
	for _, c := range rollbackCases {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := startWithHTTP(t)
				alice, super := s.dial("alice"), s.dial("super")
				s.mustRun("history", "on", "/t", "--keep", "5")
				s.mustRun("create", "/t")
				const byCommand, byHTTP = "/t/command", "/t/http"
				for _, root := range []string{byCommand, byHTTP} {
					c.prepare((&subtree{t: t, root: root, client: alice}).create("", nil))
				}
				s.mustRun("validator", "install", "schema", "--format", "json", "--cel", "new != null", "--kind", "create,set", "--path", "/t/*/json/**")

				path := c.path
				if path == "" {
					path = "/n"
				}
				s.expectSameChanges(c.user, byCommand+path)

				_, commandErr := s.run(c.user, "rollback", byCommand+path, "--to", "0")
				body, _ := json.Marshal(map[string]any{"path": byHTTP + path, "to": 0})
				_, httpErr := s.request(c.user, http.MethodPost, "/v1/rollback", body)
				if (commandErr == nil) != (c.reason == "") || (httpErr == nil) != (c.reason == "") {
					t.Errorf("command: %v; HTTP: %v; want %q", commandErr, httpErr, c.reason)
				} else if c.reason != "" {
					_, rest, found := strings.Cut(strings.ReplaceAll(httpErr.Error(), byHTTP, byCommand), c.reason)
					if !found || !strings.Contains(commandErr.Error(), c.reason+rest) {
						t.Errorf("command: %v; HTTP: %v; want %q and the same text after it", commandErr, httpErr, c.reason)
					}
				}
				for _, root := range []string{byCommand, byHTTP} {
					if got := strings.Join((&subtree{t: t, root: root, client: super}).describe(""), "; "); got != c.nodes {
						t.Errorf("%s:\n got %s\nwant %s", root, got, c.nodes)
					}
				}
			})
		})
	}
}

// subtree reads and writes the nodes below a root. An operation that fails ends the test.
type subtree struct {
	t      *testing.T
	root   string
	client *client.Client
}

func (s *subtree) do(op sdk.Op) sdk.Result {
	s.t.Helper()
	op.Path = s.root + op.Path
	result, err := s.client.Do(s.t.Context(), op)
	if err != nil {
		s.t.Fatal(err)
	}
	return result
}

func (s *subtree) create(path string, data []byte, acl ...sdk.ACL) *subtree {
	if acl == nil {
		acl = sdk.OpenACL()
	}
	s.do(sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: acl})
	return s
}

func (s *subtree) set(path string) *subtree {
	s.do(sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(`"new"`), Version: sdk.AnyVersion})
	return s
}

func (s *subtree) delete(paths ...string) *subtree {
	for _, path := range paths {
		s.do(sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
	}
	return s
}

// describe returns a line for each node below parent, with its path, data, version and ACL. The ACL has the sum of the
// permissions of each user. "ephemeral" marks a node that has any owner.
func (s *subtree) describe(parent string) (lines []string) {
	for _, name := range s.do(sdk.Op{Kind: sdk.OpGetChildren2, Path: parent}).Children {
		path := parent + "/" + name
		node := s.do(sdk.Op{Kind: sdk.OpGetData, Path: path})
		data := string(node.Data)
		if node.Data == nil {
			data = "null"
		} else if !json.Valid(node.Data) {
			data = fmt.Sprint(len(node.Data), " bytes")
		}
		line := fmt.Sprintf("%s %s v%d", path, data, node.Stat.Version)
		var users []string
		perms := map[string]int{}
		for _, entry := range s.do(sdk.Op{Kind: sdk.OpGetACL, Path: path}).ACL {
			user := entry.Shown().ID
			if perms[user] == 0 {
				users = append(users, user)
			}
			perms[user] |= int(entry.Perms)
		}
		for _, user := range users {
			line += strings.Replace(fmt.Sprintf(" %s=%d", user, perms[user]), "anyone=31", "open", 1)
		}
		if node.Stat.EphemeralOwner != 0 {
			line += " ephemeral"
		}
		lines = append(append(lines, line), s.describe(path)...)
	}
	return lines
}

// httpServer is a server in this process with the HTTP API. Every user has the password "secret".
type httpServer struct {
	t                      *testing.T
	zookeeper, admin, http string
}

func startWithHTTP(t *testing.T, changes ...func(*config.Config)) httpServer {
	cfg := config.Default()
	cfg.DataDir = t.TempDir()
	cfg.Listen = config.Listen{ZooKeeper: "127.0.0.1:0", Admin: "127.0.0.1:0", Peer: "127.0.0.1:0", HTTP: "127.0.0.1:0"}
	cfg.NATS.Enabled = false
	cfg.Super = []sdk.Identity{digest.Identity([]byte("super:secret"))}
	for _, change := range changes {
		change(&cfg)
	}
	at := runServer(t, cfg)
	return httpServer{t, at.ZooKeeper, strings.TrimPrefix(at.Admin, "http://"), strings.TrimPrefix(at.HTTP, "http://")}
}

func (s httpServer) dial(user string) *client.Client {
	login := client.Credential{Scheme: sdk.SchemeDigest, Secret: []byte(user + ":secret")}
	c, err := network.DialSession(networktest.Context(s.t), client.Config{Servers: []string{s.zookeeper}, Auth: []client.Credential{login}})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

// run runs the program, and returns what it has printed. The error has its message.
func (s httpServer) run(user string, args ...string) ([]byte, error) {
	args = append(args, "--server", s.zookeeper, "--admin", s.admin)
	if user != "" {
		args = append(args, "--auth", user+":secret")
	}
	out, errs, status := runGrove(s.t, args...)
	if status != 0 {
		return nil, errors.New(errs)
	}
	return []byte(out), nil
}

func (s httpServer) mustRun(args ...string) {
	if _, err := s.run("", args...); err != nil {
		s.t.Fatal(err)
	}
}

// request sends a request to the HTTP API, and returns the body of the answer. The error has its message.
func (s httpServer) request(user, method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.http+path, bytes.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Close = true
	request.Header.Set("Content-Type", "application/json")
	if user != "" {
		request.SetBasicAuth(user, "secret")
	}
	response, err := httpClient(s.t).Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return io.ReadAll(response.Body)
	}
	var problem struct{ Message string }
	if err := json.NewDecoder(response.Body).Decode(&problem); err != nil {
		s.t.Fatal(err)
	}
	return nil, errors.New(problem.Message)
}

// expectSameChanges checks that the command and HTTP list the same changes of a node, or fail for the same reason.
func (s httpServer) expectSameChanges(user, path string) {
	printed, commandErr := s.run(user, "history", "--json", path)
	answered, httpErr := s.request(user, http.MethodGet, "/v1/history?path="+url.QueryEscape(path), nil)
	if commandErr != nil || httpErr != nil {
		if commandErr == nil || httpErr == nil || !strings.Contains(commandErr.Error(), httpErr.Error()) {
			s.t.Errorf("history by command: %v; by HTTP: %v", commandErr, httpErr)
		}
		return
	}
	var byCommand, byHTTP struct {
		Changes []struct {
			Number, Zxid, Version, Size int64
			Kind, From                  string
			Who                         []string
		}
	}
	err := errors.Join(json.Unmarshal(printed, &byCommand.Changes), json.Unmarshal(answered, &byHTTP))
	if err != nil || len(byHTTP.Changes) == 0 || !reflect.DeepEqual(byCommand, byHTTP) {
		s.t.Errorf("history by command: %s; by HTTP: %s; %v", printed, answered, err)
	}
}

// TestRollbackWithoutTheHash: the history hides the hash of another user, so a rollback warns that the ACL is new.
func TestRollbackWithoutTheHash(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := startWithHTTP(t)
		s.mustRun("history", "on", "/n")
		(&subtree{t: t, client: s.dial("alice")}).create("/n", oldData, ownerOnly, allRead).delete("/n")
		entry, err := s.run("bob", "get", "/grove/history/of/%2Fn/0000000001")
		if !strings.Contains(string(entry), `"acl":[{"perms":31,"scheme":"digest","id":"alice:x"},`) {
			t.Errorf("the entry of the delete is %s, %v", entry, err)
		}
		answer, err := s.request("bob", http.MethodPost, "/v1/rollback", []byte(`{"path":"/n","to":0}`))
		if !strings.Contains(string(answer), `"unprotected":["/n has a new ACL`) {
			t.Errorf("the answer is %s, %v", answer, err)
		}
	})
}

// Each leader continues at a much higher zxid.
func TestHistoryListsTheTransactionsOfEarlierLeaders(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(3, "")
		w.works("history on /shop"+adminProfile, "")
		for i, leader := range []string{"n1", "n2", "n3"} {
			time.Sleep(time.Minute)
			w.works("member move-leader "+leader+adminProfile, "")
			w.works(fmt.Sprint("create /shop/", i, adminProfile), "")
		}
		listed := w.works("history -r /shop"+adminProfile, `(?s)/shop/0.*/shop/1.*/shop/2`)
		zxid := regexp.MustCompile(`(?m)^(0x\w+).*/shop/1$`).FindStringSubmatch(listed)[1]
		w.works("rollback /shop --revert "+zxid+adminProfile, "1 deleted")
	})
}
