package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

func digestLogin(secret string) sdk.Op {
	return sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte(secret)}
}

// awaitClaims lets the members record the users of their sessions, for which a login does not wait.
func awaitClaims() { time.Sleep(time.Second) }

func resumeOf(c *client) sdk.Login {
	info := c.Info()
	return sdk.Login{SessionID: info.ID, Password: info.Password[:], Timeout: info.Timeout}
}

func heldBy(n *Node, user string) holdings.Use {
	return store.Get(n.store, func(s *fsm.State) holdings.Use { return s.Holdings.Of(user) })
}

func hasNode(n *Node, path string) bool { return n.ACL(path) != nil }

func dayLease(user string) sdk.Op {
	return sdk.Op{Kind: sdk.OpGrantLease, TTL: 86_400_000, ACL: []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Identity{Scheme: "sasl", ID: user}}}}
}

// The client keeps returning, to one member after the other, or stays connected. Neither keeps the lock, although its
// address logs in to another account.
func TestClientThatCannotLogInLosesItsLock(t *testing.T) {
	for _, stays := range []bool{false, true} {
		t.Run(fmt.Sprint("stays=", stays), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := openCluster(t, nil)
				withTeam(t, c.nodes[0])
				address := []sdk.Identity{{Scheme: "ip", ID: "10.0.0.7"}}
				mustAccess(t, c.nodes[0], access.Request{Do: access.ChangeAccount, Name: "ben", Identities: address})
				holder := openClient(t, c.nodes[1], sdk.Login{Timeout: 8 * time.Second, Identities: address})
				holder.must(digestLogin("ann:first"))
				holder.must(ephemeralAt("/team/lock"))
				awaitClaims()
				mustAccess(t, c.nodes[0], access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "second")})
				holder.isRevokedWithin(time.Second)

				changed, again := time.Now(), resumeOf(holder)
				again.Identities = address
				for i := 0; time.Since(changed) < time.Minute; i++ {
					s, err := c.nodes[i%3].Open(within(t), again)
					if errors.Is(err, sdk.ErrNoSession) {
						break
					} else if err != nil {
						t.Fatal(err)
					}
					back := sdk.NewCaller(s)
					_, err = back.Do(t.Context(), digestLogin("ann:first"))
					for first := true; err == nil && (first || stays) && time.Since(changed) < time.Minute; first = false {
						time.Sleep(time.Second)
						_, err = back.Do(t.Context(), sdk.Op{Kind: sdk.OpPing})
					}
					_ = s.Close()
				}
				if took := time.Since(changed); took < 8*time.Second || took > 10*time.Second {
					t.Errorf("the client is refused after %v, want its timeout of 8 s", took)
				}
				time.Sleep(6 * time.Second)
				if !hasNode(c.nodes[0], "/team/lock") {
					t.Error("the lock is gone while its client may count on its last reply")
				}
				time.Sleep(4 * time.Second)
				c.agree()
				if hasNode(c.nodes[0], "/team/lock") {
					t.Error("the lock has outlasted the second timeout")
				}
			})
		})
	}
}

func TestClientThatLogsInAgainInTimeKeepsItsLock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		withTeam(t, c.nodes[0])
		holder := openClient(t, c.nodes[1], sdk.Login{Timeout: 8 * time.Second})
		holder.must(accountLogin("ann:first"))
		holder.must(ephemeralAt("/team/lock"))
		awaitClaims()
		mustAccess(t, c.nodes[0], access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "second")})
		back := openClient(t, c.nodes[2], resumeOf(holder))
		for second := range 30 {
			if second == 6 {
				back.must(accountLogin("ann:second"))
			}
			back.must(sdk.Op{Kind: sdk.OpPing})
			time.Sleep(time.Second)
		}
		openClient(t, c.nodes[0], resumeOf(holder))
		if !hasNode(c.nodes[0], "/team/lock") {
			t.Error("the lock is gone")
		}
	})
}

// kazoo adds the next token on its connection, and sends all of them in any order when it returns.
func TestNextTokenReplacesTheEarlierOne(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		withTeam(t, n)
		old, oldID := newTokenOf(t, n, "ann", access.Request{})
		time.Sleep(time.Second)
		next, nextID := newTokenOf(t, n, "ann", access.Request{})
		limited, _ := newTokenOf(t, n, "ann", access.Request{Limit: &access.Limit{Grants: grantOn("/team", sdk.PermRead)}})
		var clients []*client
		for _, order := range [][]string{{old, next}, {next, old}} {
			c := openClient(t, n, sdk.Login{})
			c.must(digestLogin("ann:" + order[0]))
			c.must(digestLogin("ann:" + order[1]))
			clients = append(clients, c)
		}
		awaitClaims()
		mustAccess(t, n, access.Request{Do: access.RevokeToken, Name: oldID})
		clients[0].must(set("/team", "stays connected"))
		clients[1].must(set("/team", "stays connected"))

		back := openClient(t, n, resumeOf(clients[0]))
		back.must(digestLogin("ann:" + old))
		back.isRefused(get("/team"), "needs a role")
		back.must(digestLogin("ann:" + next))
		if who := back.must(sdk.Op{Kind: sdk.OpWhoAmI}).Result.Who; slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == "digest" }) {
			t.Errorf("a token has left its hash: %v", who)
		}
		if code := openClient(t, n, sdk.Login{}).ask(digestLogin("ann:" + old)).Code; code != sdk.CodeAuthFailed {
			t.Errorf("a new session with the ended token: %v", code)
		}

		// A token with another limit is no successor: it narrows, and the end of either ends the connection.
		back.must(digestLogin("ann:" + limited))
		back.isRefused(set("/team", ""), "does not allow write")
		mustAccess(t, n, access.Request{Do: access.RevokeToken, Name: nextID})
		back.isRevokedWithin(time.Second)
	})
}

func TestCertificateDoesNotWidenALogin(t *testing.T) {
	simulate(t, func(t *testing.T) {
		certificate := func(name string) []sdk.Identity { return []sdk.Identity{{Scheme: "x509", ID: "CN=" + name}} }
		n := openNode(t, Config{ID: "n1", Super: certificate("super")})
		ben := withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "boss", Roles: []string{access.AdminRole}, Identities: certificate("boss")})
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Identities: certificate("ann")})
		for _, name := range []string{"super", "boss", "ann"} {
			c := openClient(t, n, sdk.Login{Identities: certificate(name)})
			c.must(set("/team", "by the certificate"))
			c.must(accountLogin(ben))
			c.isRefused(set("/team", ""), "no role of ben")
			if caller := c.manage(access.Request{Do: access.Self}).Caller; caller.Admin || !slices.Equal(caller.Accounts, []string{"ben"}) {
				t.Errorf("with the certificate of %s, ben is %+v", name, caller)
			}
		}
		// A certificate that is no user still fits ACLs.
		c := openClient(t, n, sdk.Login{Identities: certificate("host")})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/own", ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: certificate("host")[0]}}})
		c.must(accountLogin(ben))
		c.must(get("/own"))
	})
}

func TestLeasesOfOneUserLeaveRoomForOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		ben := loggedInWith(t, n, withTeam(t, n))
		var first, last sdk.Message
		for i := 0; last.Code == sdk.OK; i++ {
			if last = ben.ask(dayLease(fmt.Sprintf("%02000d", i))); i == 0 {
				first = last
			}
		}
		if why := last.Result.Refusal; last.Code != sdk.CodeQuotaExceeded || why == nil || !strings.Contains(why.Reason, "leases of ben take a tenth") {
			t.Fatalf("the last lease: %v, %v", last.Code, why)
		}
		ann := loggedInWith(t, n, "ann:first")
		ann.must(create("/team/app", "there is room"))
		ann.must(dayLease("ann"))
		if got := FindHolders(n); got.Space.Name != "team" || got.SpaceOwner != "ann" {
			t.Errorf("the holders are %+v", got)
		}
		root := openClient(t, n, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
		root.must(sdk.Op{Kind: sdk.OpRevokeLease, Lease: first.Result.Attributes.Lease})
		ben.must(dayLease("ben"))
	})
}

func TestSessionsOfAUserHaveALimitInTheCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{MaxUserSessions: 2})
		token := withTeam(t, c.nodes[0])
		first := loggedInWith(t, c.nodes[0], token)
		who, _ := c.nodes[1].LogIn(within(t), sdk.Credentials{Secret: token})
		second := openClient(t, c.nodes[1], sdk.Login{Identities: who})
		awaitClaims()
		if code := openClient(t, c.nodes[2], sdk.Login{}).ask(accountLogin(token)).Code; code != sdk.CodeQuotaExceeded {
			t.Errorf("the third login: %v", code)
		}
		if _, err := c.nodes[2].Open(within(t), sdk.Login{Identities: who}); !errors.Is(err, sdk.CodeQuotaExceeded) {
			t.Errorf("the third session: %v", err)
		}
		loggedInWith(t, c.nodes[2], "ann:first")
		openClient(t, c.nodes[2], resumeOf(first)).must(accountLogin(token))
		second.must(sdk.Op{Kind: sdk.OpCloseSession})
		loggedInWith(t, c.nodes[1], token)
	})
}

// A snapshot has the users, so they are known after all members have restarted.
func TestSessionsAndLeasesEndWithTheAccount(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		ben := loggedInWith(t, c.nodes[0], withTeam(t, c.nodes[0]))
		bens := ben.must(dayLease("ben")).Result.Attributes.Lease
		ann := openClient(t, c.nodes[1], sdk.Login{Timeout: 40 * time.Second})
		ann.must(accountLogin("ann:first"))
		ann.must(ephemeralAt("/team/lock"))
		for i := range 3 {
			lease := ann.must(dayLease("ann")).Result.Attributes.Lease
			ann.must(sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint("/team/instance", i), Data: []byte{}, Lease: lease})
		}
		awaitClaims()
		want := heldBy(c.nodes[1], "ann")
		restored, err := readSnapshot(bytes.NewReader(capture(t, c.nodes[1])))
		if err != nil || want.Sessions != 1 || want.Leases != 3 || restored.Holdings.Of("ann") != want {
			t.Fatalf("ann has %+v, and the snapshot: %v", want, err)
		}
		for i := range c.nodes {
			c.stop(i)
			c.restart(i)
		}
		c.leader()

		mustAccess(t, c.nodes[0], access.Request{Do: access.RemoveAccount, Name: "ann"})
		if _, err := c.nodes[2].Open(within(t), resumeOf(ann)); !errors.Is(err, sdk.ErrNoSession) {
			t.Errorf("the session goes on: %v", err)
		}
		c.agree()
		n := c.nodes[0]
		if left := mustAccess(t, n, access.Request{Do: access.ListSpaces}).Spaces[0].Nodes; left != 1 || heldBy(n, "ann") != (holdings.Use{User: "ann"}) {
			t.Errorf("the space has %d nodes, and ann %+v", left, heldBy(n, "ann"))
		}
		if !hasNode(n, fmt.Sprint(sdk.LeasesRoot, "/", bens)) {
			t.Error("the lease of another user has ended")
		}
	})
}

func TestRemovedAccountTakesNoNodesOfOthers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		ben := loggedInWith(t, n, withTeam(t, n))
		lease := ben.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: 60_000, ACL: sdk.OpenACL()}).Result.Attributes.Lease
		loggedInWith(t, n, "ann:first").must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpPut, Path: "/team/key", Data: []byte{}, Lease: lease}}})
		if err := (machine{n}).Restore(bytes.NewReader(capture(t, n))); err != nil {
			t.Fatal(err)
		}
		mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ben"})
		time.Sleep(50 * time.Second)
		if !hasNode(n, "/team/key") {
			t.Fatal("the removal has deleted the node of another user")
		}
		time.Sleep(20 * time.Second)
		if hasNode(n, "/team/key") || heldBy(n, "ben").Leases != 0 {
			t.Error("the lease has not run out")
		}
	})
}

func TestOperatorEndsASessionWhoseClientIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		withTeam(t, n)
		holder := openClient(t, n, sdk.Login{Timeout: 8 * time.Second})
		holder.must(accountLogin("ann:first"))
		holder.must(ephemeralAt("/team/lock"))
		awaitClaims()
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", NoPassword: true})
		openClient(t, n, resumeOf(holder))
		time.Sleep(7 * time.Second)
		openClient(t, n, resumeOf(holder))
		time.Sleep(2 * time.Second)
		if err := n.EndSession(within(t), holder.Info().ID); err != nil || hasNode(n, "/team/lock") {
			t.Errorf("the end gives %v, and the lock exists: %v", err, hasNode(n, "/team/lock"))
		}
	})
}

// Its session belongs neither to the account of its address, nor to that of a link that was removed.
func TestSuperuserOfTheConfigurationKeepsItsSession(t *testing.T) {
	simulate(t, func(t *testing.T) {
		certificate, address := sdk.Identity{Scheme: "x509", ID: "CN=super"}, sdk.Identity{Scheme: "ip", ID: "10.0.0.7"}
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{certificate}})
		withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ben", Identities: []sdk.Identity{address}})
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Identities: []sdk.Identity{certificate}})
		login := sdk.Login{Timeout: 8 * time.Second, Identities: []sdk.Identity{address, certificate}}
		holder := openClient(t, n, login)
		holder.must(ephemeralAt("/team/lock"))
		awaitClaims()
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", RemoveIdentities: []sdk.Identity{certificate}})
		login.SessionID, login.Password = holder.Info().ID, resumeOf(holder).Password
		back := openClient(t, n, login)
		mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "ben"})
		for range 20 {
			time.Sleep(time.Second)
			back.must(get("/team/lock"))
		}
	})
}

func loginBy(scheme, name string) sdk.Login {
	return sdk.Login{Timeout: 8 * time.Second, Identities: []sdk.Identity{{Scheme: scheme, ID: name}}}
}

// leakLeases asks for leases of 4 KiB all at once, and returns why the first one is refused.
func leakLeases(t *testing.T, n *Node, login sdk.Login, count int) string {
	t.Helper()
	s, err := n.Open(within(t), login)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	replies, err := sdk.NewCaller(s).CallAll(within(t), slices.Repeat([]sdk.Op{dayLease(strings.Repeat("x", 2000))}, count)...)
	for _, reply := range replies {
		if reply.Code == sdk.CodeQuotaExceeded {
			return fmt.Sprint(reply.Result.Refusal)
		}
	}
	t.Fatalf("%v gets no refusal, and the error %v", login.Identities, err)
	return ""
}

func TestLeasesHaveALimitWithoutAnAccount(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const capacity, oneLease = 1 << 20, 4500
		n := openNode(t, Config{ID: "n1", Memory: roomFor(capacity)})
		withTeam(t, n)
		check := func(login sdk.Login, user, reason string, limit int64) {
			t.Helper()
			got := leakLeases(t, n, login, 150)
			if held := heldBy(n, user).LeaseBytes; !strings.Contains(got, reason) || held < limit || held > limit+oneLease {
				t.Errorf("%s has %d of %d bytes, and hears: %s", user, held, limit, got)
			}
		}
		jobs := loginBy("x509", "CN=jobs")
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "jobs", Identities: jobs.Identities})
		check(jobs, "jobs", "leases of jobs take", capacity/10)
		mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "jobs"})
		check(jobs, "x509:CN=jobs", "leases of x509:CN=jobs take", capacity/10)
		check(loginBy("sasl", "jobs/host@REALM"), "sasl:jobs/host@REALM", "leases of sasl:jobs/host@REALM take", capacity/10)
		check(loginBy("ip", "10.0.0.7"), holdings.Anyone, "without a login", capacity/2)
		var reason string
		for i := range 5 {
			reason = leakLeases(t, n, loginBy("x509", fmt.Sprint("CN=pod", i)), 30)
		}
		if !strings.Contains(reason, "users x509:* take half") {
			t.Errorf("the sixth certificate hears: %s", reason)
		}
		loggedInWith(t, n, "ann:first").must(dayLease("ann"))
	})
}

// The cluster has no accounts, so its snapshot has users but an empty table of them.
func TestSessionsThatOpenAtOnceKeepTheLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{MaxUserSessions: 3})
		for _, n := range c.nodes {
			await(t, "the feature level", func() bool { return n.Level() == FeatureLevel })
		}
		login, sessions := loginBy("x509", "CN=jobs"), make([]sdk.Session, 30)
		var opening sync.WaitGroup
		for i := range sessions {
			opening.Go(func() { sessions[i], _ = c.nodes[i%3].Open(t.Context(), login) })
		}
		opening.Wait()
		awaitClaims()
		sessions = slices.DeleteFunc(sessions, func(s sdk.Session) bool { return s == nil })
		var working []*client
		for _, s := range sessions {
			info := s.Info()
			login.SessionID, login.Password = info.ID, info.Password[:]
			_, ended := sdk.NewCaller(s).Do(within(t), get("/"))
			_ = s.Close()
			if ended == nil {
				working = append(working, openClient(t, c.nodes[0], login))
			} else if _, err := c.nodes[0].Open(within(t), login); !errors.Is(err, sdk.ErrNoSession) {
				t.Errorf("a session beyond the limit returns: %v", err)
			}
		}
		if len(sessions) > 9 || len(working) != 3 {
			t.Fatalf("%d sessions have opened, and %d work", len(sessions), len(working))
		}
		for range 6 { // those that have returned need no further login
			time.Sleep(3 * time.Second)
			for _, w := range working {
				w.must(get("/"))
			}
		}
		restored, err := readSnapshot(bytes.NewReader(capture(t, c.nodes[1])))
		if err != nil || restored.Holdings.Of("x509:CN=jobs").Sessions != 3 {
			t.Errorf("the snapshot has other sessions, or the error %v", err)
		}
	})
}

func TestBareCertificateDoesNotKeepTheLockOfItsFormerAccount(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n, login := openNode(t, Config{ID: "n1"}), loginBy("x509", "CN=ann")
		withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Identities: login.Identities})
		holder := openClient(t, n, login)
		holder.must(ephemeralAt("/team/lock"))
		awaitClaims()
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", RemoveIdentities: login.Identities})
		login.SessionID, login.Password = holder.Info().ID, resumeOf(holder).Password
		back := openClient(t, n, login)
		time.Sleep(6 * time.Second)
		back.must(get("/"))
		back.isRevokedWithin(4 * time.Second)
	})
}

func TestConnectedSessionsOfAUserFitTheMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxUserSessions: 100_000, ClientMemory: 16 << 20})
		token := withTeam(t, n)
		var last *client
		for range 512 {
			last = loggedInWith(t, n, token)
		}
		if code := openClient(t, n, sdk.Login{}).ask(accountLogin(token)).Code; code != sdk.CodeQuotaExceeded {
			t.Errorf("one more login: %v", code)
		}
		who, _ := n.LogIn(within(t), sdk.Credentials{Secret: token})
		if _, err := n.Open(within(t), sdk.Login{Identities: who}); !strings.Contains(fmt.Sprint(err), "ben has 512 sessions at this member") {
			t.Errorf("one more session: %v", err)
		}
		if want := (usage.Use{Resource: usage.ConnectedSessions, User: "ben", Amount: 512, Limit: 512}); !slices.Contains(Uses(n), want) {
			t.Errorf("the uses are %v", Uses(n))
		}
		loggedInWith(t, n, "ann:first")
		awaitClaims()
		_ = last.Close() // its session stays
		loggedInWith(t, n, token)
		openClient(t, n, resumeOf(last)).must(accountLogin(token))
	})
}

// A fleet with one account exceeds its share of 512 sessions, until only the eighth of the memory for the others is left.
func TestAFleetConnectsWhileMemoryIsSpare(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxUserSessions: 100_000, Memory: func(int64) MemoryBudget {
			return MemoryBudget{Limit: 64 << 20, Capacity: 16 << 20, Steady: 16 << 20, Spare: 28 << 20}
		}})
		token := withTeam(t, n)
		for range 640 {
			loggedInWith(t, n, token)
		}
		if code := openClient(t, n, sdk.Login{}).ask(accountLogin(token)).Code; code != sdk.CodeQuotaExceeded {
			t.Errorf("one more login: %v", code)
		}
		loggedInWith(t, n, "ann:first")
	})
}

func TestUpgradeLimitsTheLeasesOnlyOfThoseWhoHadAnAccount(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const capacity = 4 << 20
		n := openNode(t, Config{ID: "n1", Memory: roomFor(capacity)})
		withTeam(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Accounts.FirstLevel = 0 }) // as 0.5.0 has stored it
		jobs, cron := loginBy("x509", "CN=jobs"), loginBy("sasl", "cron@REALM")
		mustAccess(t, n, access.Request{Do: access.AddAccount, Name: "jobs", Identities: slices.Concat(jobs.Identities, cron.Identities)})
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "jobs", RemoveIdentities: cron.Identities})
		mustAccess(t, n, access.Request{Do: access.RemoveAccount, Name: "jobs"})
		for _, former := range []sdk.Login{jobs, cron} {
			reason := leakLeases(t, n, former, 150)
			if !strings.Contains(reason, "a tenth") {
				t.Errorf("%v hears: %s", former.Identities, reason)
			}
		}

		kube, code := openClient(t, n, loginBy("x509", "CN=kube")), sdk.OK
		for i := 0; i < 5000 && code == sdk.OK; i++ {
			code = kube.ask(dayLease(fmt.Sprintf("%02000d", i))).Code
			time.Sleep(20 * time.Millisecond)
		}
		held := heldBy(n, "x509:CN=kube").LeaseBytes
		want := usage.Use{Resource: usage.LeaseBytes, User: "x509:CN=kube", Amount: held, Limit: capacity}
		if code != sdk.CodeQuotaExceeded || held < capacity*6/10 || !slices.Contains(Uses(n), want) {
			t.Errorf("the certificate gets %v at %d bytes; the uses are %v", code, held, Uses(n))
		}
		time.Sleep(2 * time.Second)
		ann := loggedInWith(t, n, "ann:first") // the reserve has kept room
		ann.must(dayLease("ann"))
		ann.must(create("/team/after", "value"))
	})
}

// stalledLog counts the records that it takes, and commits none.
type stalledLog struct {
	healthyLog
	taken atomic.Int64
}

func (l *stalledLog) FoundingLevel() uint64 { return 0 }

func (l *stalledLog) Propose([]byte) error {
	l.taken.Add(1)
	return nil
}

// Thousands of clients connect at once. The node proposes sessions for 128 of them, and for the next 128 when those have
// their outcome. A client that gives up does not wait for its turn.
func TestSessionsAreOpenedSomeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := new(stalledLog)
		n := wired(t, Config{}, stalled)
		n.leadership.become(nil)
		n.leadership.noteLeader(1)
		ctx, giveUp := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for range 5 * maxOpening {
			clients.Go(func() { _, _ = n.Open(ctx, sdk.Login{}) })
		}
		for _, want := range []int64{maxOpening, 2 * maxOpening} {
			if synctest.Wait(); stalled.taken.Load() != want {
				t.Errorf("%d sessions were proposed, want %d", stalled.taken.Load(), want)
			}
			n.opener.pending.failAll(errors.New("lost"))
		}
		giveUp()
		clients.Wait()
	})
}

// TestEndSession: another can end a session. Its nodes are gone then, and its client cannot come back.
func TestEndSession(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, other := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/lock", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		if err := n.EndSession(within(t), c.Info().ID); err != nil {
			t.Fatal(err)
		}
		if m := other.ask(sdk.Op{Kind: sdk.OpExists, Path: "/lock"}); m.Code != sdk.CodeNoNode {
			t.Errorf("its node: %v", m.Code)
		}
		if _, err := c.Next(within(t), make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("its client gets %v", err)
		}
		info := c.Info()
		if _, err := n.Open(within(t), sdk.Login{SessionID: info.ID, Password: info.Password[:]}); !errors.Is(err, sdk.ErrNoSession) {
			t.Errorf("its client comes back: %v", err)
		}
		if err := n.EndSession(within(t), info.ID); !errors.Is(err, sdk.ErrNoSession) {
			t.Errorf("once more: %v", err)
		}
	})
}

// TestOpenedIsKept: when a session was opened stays known after a reconnect and in snapshots.
func TestOpenedIsKept(t *testing.T) {
	simulate(t, func(t *testing.T) {
		began := time.Now().Add(-time.Second)
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.1"}}})
		list, err := n.Sessions(within(t))
		if err != nil || len(list) != 1 || list[0].Opened.Before(began) {
			t.Fatalf("%+v, %v", list, err)
		}
		info := c.Info()
		openClient(t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:]})
		restored, err := readSnapshot(bytes.NewReader(capture(t, n)))
		if err != nil || restored.Sessions.Get(info.ID).Opened != list[0].Opened.UnixMilli() {
			t.Errorf("%+v, %v", restored, err)
		}
	})
}

// TestClientsAreLocated: every member can tell to which one a client is connected, and who it is, but no hash of a password.
func TestClientsAreLocated(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		who := []sdk.Identity{{Scheme: "ip", ID: "10.0.0.1"}, {Scheme: "digest", ID: "bob:hash"}}
		client := openClient(t, c.nodes[1], sdk.Login{Identities: who})
		for _, n := range c.nodes {
			var got sdk.ClientState
			await(t, n.cfg.ID+" knows the members of the new cluster", func() bool {
				got = n.Clients(within(t))[client.Info().ID]
				return got.Member != ""
			})
			if got.Member != c.nodes[1].cfg.ID || got.Connected.IsZero() || len(got.Who) != 2 || got.Who[0] != who[0] || got.Who[1].ID != "bob" {
				t.Errorf("%s says %+v", n.cfg.ID, got)
			}
		}
		_, followers := c.leader()
		await(t, "a follower knows the session", func() bool {
			_, known := c.nodes[followers[0]].store.Session(client.Info().ID)
			return known
		})
		if err := c.nodes[followers[0]].EndSession(within(t), client.Info().ID); err != nil {
			t.Errorf("a follower ends a session: %v", err)
		}
	})
}
