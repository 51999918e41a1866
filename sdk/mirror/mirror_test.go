package mirror_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/sdktest"
)

// story has a server on virtual time, and one copy.
type story struct {
	*testing.T
	server *clienttest.Server
	faults *sdktest.Faults
	writer *sdk.ReopeningCaller

	mu      sync.Mutex        // guards the fields below
	derived map[string]string // built from the changes alone
	starts  int
	updates []mirror.Update
}

func play(t *testing.T, tell func(*story)) {
	synctest.Test(t, func(t *testing.T) {
		server := clienttest.Start(t)
		s := &story{T: t, server: server, faults: sdktest.NewFaults(server.Host())}
		s.writer = sdk.NewReopeningCaller(server.Host(), sdk.Login{})
		defer s.writer.Close()
		tell(s)
	})
}

// keep keeps a copy until the test ends.
func (s *story) keep(source mirror.Source, root string) {
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	running.Go(func() {
		if err := mirror.Keep(s.Context(), source, root, s.use); !errors.Is(err, context.Canceled) {
			s.Error(err)
		}
	})
}

func (s *story) use(u mirror.Update) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.updates = append(s.updates, u)
	if u.Fresh {
		s.derived = map[string]string{}
		s.starts++
	}
	for _, c := range u.Changes {
		if _, known := s.derived[c.Path]; known == (c.Kind == sdk.Created) {
			return fmt.Errorf("%s is %v, but known is %v", c.Path, c.Kind, known)
		}
		if s.derived[c.Path] = string(c.Data); c.Kind == sdk.Deleted {
			delete(s.derived, c.Path)
		}
	}
	if !maps.EqualFunc(s.derived, u.Nodes, func(text string, data []byte) bool { return text == string(data) }) {
		return fmt.Errorf("the changes give %q, and the copy is %q", s.derived, u.Nodes)
	}
	return nil
}

func (s *story) do(op sdk.Op) {
	s.Helper()
	if _, err := s.writer.Do(s.Context(), op); err != nil {
		s.Fatal(err)
	}
}

func (s *story) put(path, text string) { s.do(sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(text)}) }
func (s *story) remove(path string)    { s.do(sdk.Op{Kind: sdk.OpDeleteTree, Path: path}) }

// settle waits until all is quiet.
func (s *story) settle() { time.Sleep(time.Minute) }

// expect waits until all is quiet, and checks the copy and the number of its fresh starts.
func (s *story) expect(starts int, want string) {
	s.Helper()
	s.settle()
	s.mu.Lock()
	defer s.mu.Unlock()
	var nodes []string
	for _, path := range slices.Sorted(maps.Keys(s.derived)) {
		nodes = append(nodes, path+"="+s.derived[path])
	}
	if got := strings.Join(nodes, " "); got != want || s.starts != starts {
		s.Errorf("%q after %d starts, want %q after %d", got, s.starts, want, starts)
	}
}

func TestCopyFollowsItsSubtreeOnly(t *testing.T) {
	for name, source := range map[string]func(*story) mirror.Source{
		"host":    func(s *story) mirror.Source { return mirror.Host(s.faults) },
		"host as": func(s *story) mirror.Source { return mirror.HostAs(s.faults, nil) },
		"client":  func(s *story) mirror.Source { return mirror.Client(s.server.Config("site")) },
	} {
		for _, root := range []string{"/app", "/app**"} {
			t.Run(name+root, func(t *testing.T) {
				play(t, func(s *story) {
					s.keep(source(s), root)
					s.expect(1, "")
					s.put(root+"/a", "1")
					s.put(root+"/b", "2")
					s.put("/apple", "no")
					s.put(root+"/a", "3")
					s.remove(root + "/b")
					s.expect(1, root+"= "+root+"/a=3")
					s.remove(root)
					s.expect(1, "")
				})
			})
		}
	}
}

func TestHostContinuesAfterInterruptionAndStartsAgainAfterGap(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app/a", "1")
		s.keep(mirror.Host(s.faults), "/app")
		s.expect(1, "/app= /app/a=1")
		s.put("/app/b", "2")
		s.expect(1, "/app= /app/a=1 /app/b=2")
		elected := s.faults.ChangeLeader()
		synctest.Wait() // until the feed has ended
		s.put("/app/b", "3")
		s.expect(1, "/app= /app/a=1 /app/b=2")
		elected()
		s.expect(1, "/app= /app/a=1 /app/b=3")

		elected = s.faults.ChangeLeader()
		synctest.Wait() // until the feed has ended
		s.remove("/app/a")
		status, _ := s.server.Host().Status(s.Context())
		s.faults.Compact(status.Zxid)
		elected()
		s.expect(2, "/app= /app/b=3")
	})
}

func TestCopyOfClientLosesNodeThatACLHides(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app/a", "1")
		s.keep(mirror.HostAs(s.faults, nil), "/app")
		s.expect(1, "/app= /app/a=1")
		closed := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeDigest, ID: "ann:hash"}}}
		s.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/app/a", ACL: closed, Version: sdk.AnyVersion})
		s.expect(2, "/app=")
	})
}

func TestCopyOfClientFollowsItsRoles(t *testing.T) {
	play(t, func(s *story) {
		s.put("/team/a", "1")
		password, _ := access.HashPassword("ann", "secret", false)
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/team"})
		s.manage(access.Request{Do: access.AddAccount, Name: "ann", Password: password})
		who, err := sdk.LogIn(s.Context(), s.faults, sdk.Credentials{User: "ann", Secret: "secret"})
		if err != nil {
			s.Fatal(err)
		}
		s.keep(mirror.HostAs(s.faults, who), "/team")
		s.expect(1, "")
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"team.owner"}})
		s.expect(2, "/team= /team/a=1")
		s.manage(access.Request{Do: access.AddAccount, Name: "bob", Password: password})
		s.expect(2, "/team= /team/a=1")
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"team.owner"}})
		s.expect(3, "")
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"team.owner"}})
		s.expect(4, "/team= /team/a=1")
		s.manage(access.Request{Do: access.RemoveSpace, Name: "team", Force: true}) // that would close private keys
		s.expect(5, "/team= /team/a=1")
	})
}

func TestClientStartsAgainInNewSession(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app/a", "1")
		s.keep(mirror.Client(s.server.Config("site")), "/app")
		s.expect(1, "/app= /app/a=1")
		s.server.Cut("site")
		s.remove("/app/a")
		s.put("/app/b", "2")
		s.expect(1, "/app= /app/a=1")
		s.server.Heal("site")
		s.expect(2, "/app= /app/b=2")
	})
}

func TestKeepReturnsWhatAnotherAttemptWouldNotMend(t *testing.T) {
	play(t, func(s *story) {
		enough := fmt.Errorf("enough: %w", sdk.ErrNotServing)
		stop := func(mirror.Update) error { return enough }
		if err := mirror.Keep(s.Context(), mirror.Host(s.faults), "/", stop); err != enough {
			s.Errorf("an error of the function: %v", err)
		}
		if err := mirror.Keep(s.Context(), mirror.Host(plugins.Limit(s.faults, plugins.Grant{})), "/", stop); !errors.Is(err, sdk.CodeNoAuth) ||
			!strings.Contains(err.Error(), "lacks the grant feed:/**") {
			s.Errorf("without a grant: %v", err)
		}
		if err := mirror.Keep(s.Context(), mirror.Host(s.faults), "app", stop); err == nil || err == enough {
			s.Errorf("a bad path: %v", err)
		}
	})
}

func TestVersionCoversEachWriteOfTheSubtree(t *testing.T) {
	play(t, func(s *story) {
		c, err := client.Dial(s.Context(), s.server.Config("site"))
		if err != nil {
			s.Fatal(err)
		}
		s.Cleanup(func() { c.Close() })
		s.put("/app/a", "1")
		s.put("/app/b", "1")
		// The cache's reads are slow, so a version that did not wait for them would come with old data.
		s.server.Intercept("site", func(kind sdk.OpKind) clienttest.Fault {
			if kind == sdk.OpGetData {
				time.Sleep(time.Second)
			}
			return clienttest.NoFault
		})
		latest := s.latest((&mirror.Sessions{Versions: true}).Source(c), "/app")
		expect := func(step string, nodes int) mirror.Update {
			s.Helper()
			u := latest()
			if stat, _, _ := c.Exists(s.Context(), "/app"); u.Version < stat.Pzxid || len(u.Nodes) != nodes {
				s.Errorf("%s: version %d with %d nodes; want at least %d with %d", step, u.Version, len(u.Nodes), stat.Pzxid, nodes)
			}
			return u
		}
		expect("start", 3)
		s.put("/app/c", "1")
		expect("create", 4)
		s.remove("/app/a")
		expect("delete", 3)
		s.do(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpPut, Path: "/app/brief"}, {Kind: sdk.OpDelete, Path: "/app/brief", Version: sdk.AnyVersion},
		}})
		before := expect("a node that comes and goes", 3)
		s.put("/other", "1")
		if u := latest(); u.Version != before.Version {
			s.Errorf("a write elsewhere has caused an update: version %d after %d", u.Version, before.Version)
		}
	})
}

// update returns one of the updates so far. The last has the index -1.
func (s *story) update(index int) mirror.Update {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.updates[(len(s.updates)+index)%len(s.updates)]
}

func TestUpdateHasItsZxidAndAge(t *testing.T) {
	for name, source := range map[string]func(*story) mirror.Source{
		"host":    func(s *story) mirror.Source { return mirror.Host(s.faults) },
		"host as": func(s *story) mirror.Source { return mirror.HostAs(s.faults, nil) },
		"client":  func(s *story) mirror.Source { return mirror.Client(s.server.Config("site")) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *story) {
				s.put("/app/a", "1")
				s.keep(source(s), "/app")
				s.expect(1, "/app= /app/a=1")
				s.remove("/app/a")
				status, _ := s.server.Host().Status(s.Context())
				s.expect(1, "/app=")
				s.put("/other", "")
				s.settle()
				first, last := s.update(0), s.update(-1)
				if first.Zxid == 0 || first.Zxid >= last.Zxid || last.Zxid != status.Last {
					s.Errorf("the zxids are %d and %d, and the deletion has %d", first.Zxid, last.Zxid, status.Last)
				}
				if old, age := time.Since(first.AsOf()), time.Since(last.AsOf()); old < 2*time.Minute || old > 130*time.Second || age > 10*time.Second {
					s.Errorf("the ages are %v and %v", old, age)
				}
				s.server.Cut("site")
				defer s.server.Heal("site")
				defer s.faults.ChangeLeader()()
				s.settle()
				if age := time.Since(last.AsOf()); age < time.Minute {
					s.Errorf("after an outage of a minute, the age is %v", age)
				}
			})
		})
	}
}

// An ACL and a space also hide the earlier changes of a node. A copy must not show the rest of their transactions.
func TestCopyOfClientShowsNoTransactionWithoutAHiddenNode(t *testing.T) {
	closed := []sdk.ACL{{Perms: sdk.PermAll &^ sdk.PermRead, Identity: sdk.Anyone}}
	replace := func(s *story) {
		s.remove("/app/a")
		s.do(sdk.Op{Kind: sdk.OpCreate, Path: "/app/a", ACL: closed})
	}
	for name, hide := range map[string]func(*story){
		"replaced": replace,
		"replaced, closed and deleted": func(s *story) { // the client sees no change of an ACL
			replace(s)
			s.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/app/a", ACL: closed, Version: sdk.AnyVersion})
			s.remove("/app/a")
		},
		"acl":   func(s *story) { s.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/app/a", ACL: closed, Version: sdk.AnyVersion}) },
		"space": func(s *story) { s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/app/a"}) },
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(s *story) {
				s.put("/app/a", "")
				resume := make(chan struct{})
				s.keep(func(ctx context.Context, root string, send func(mirror.Update) error) error {
					return mirror.HostAs(s.faults, nil)(ctx, root, func(u mirror.Update) error {
						if <-resume; !u.Fresh {
							return send(mirror.Update{Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a part of a transaction"}}})
						}
						return send(u)
					})
				}, "/app")
				s.settle()
				for range 300 { // more than a page
					s.do(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpPut, Path: "/app/a"}, {Kind: sdk.OpPut, Path: "/app/b"}}})
				}
				hide(s)
				close(resume)
				s.expect(2, "/app= /app/b=")
			})
		})
	}
}

func TestCopyOfClientIgnoresOtherSpaces(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app", "1")
		s.keep(mirror.HostAs(s.faults, nil), "/app")
		s.expect(1, "/app=1")
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/team"})
		s.expect(1, "/app=1")
		s.manage(access.Request{Do: access.RemoveSpace, Name: "team", Force: true})
		s.expect(1, "/app=1")
	})
}

// noQuorum is a host that gives snapshots although it does not serve, as a member without a quorum does.
type noQuorum struct {
	*sdktest.Faults
	member sdk.Host
}

func (h noQuorum) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	return h.member.Snapshot(ctx, path)
}

func TestCopyThatStartsInAnOutageIsUnconfirmed(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app", "1")
		elected := s.faults.ChangeLeader()
		s.keep(mirror.Host(noQuorum{s.faults, s.server.Host()}), "/app")
		s.expect(1, "/app=1")
		if at := s.update(0).AsOf(); !at.IsZero() {
			s.Errorf("without a quorum, the copy is confirmed at %v", at)
		}
		elected()
		s.settle()
		if age := time.Since(s.update(0).AsOf()); age > 3*time.Second {
			s.Errorf("after the election, the age is %v", age)
		}
	})
}

func TestUpdateCanBeWrittenAsJSON(t *testing.T) {
	if _, err := json.Marshal(mirror.Update{AsOf: time.Now}); err != nil {
		t.Error(err)
	}
}

// Each new ACL of the root makes the client read the subtree again, so no read ends with a state that the nodes have had.
func TestClientKeepsItsLastStateWhileWritersOutrunIt(t *testing.T) {
	play(t, func(s *story) {
		s.put("/app/a/b", "0")
		s.keep(mirror.Client(s.server.Config("site")), "/app")
		s.expect(1, "/app= /app/a= /app/a/b=0")
		first := s.update(-1)
		s.server.Intercept("site", func(sdk.OpKind) clienttest.Fault {
			time.Sleep(55 * time.Millisecond)
			return clienttest.NoFault
		})
		for number := range 1000 {
			s.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/app", ACL: sdk.OpenACL(), Version: sdk.AnyVersion})
			s.put("/app/a/b", fmt.Sprint(number))
			time.Sleep(10 * time.Millisecond)
		}
		if last := s.update(-1); last.Zxid != first.Zxid || time.Since(last.AsOf()) < 9*time.Second {
			s.Errorf("the copy has gone from zxid %d to %d, and is %v old", first.Zxid, last.Zxid, time.Since(last.AsOf()))
		}
		s.expect(1, "/app= /app/a= /app/a/b=999")
		if age := time.Since(s.update(-1).AsOf()); age > 10*time.Second {
			s.Errorf("after the writes, the age is %v", age)
		}
	})
}
