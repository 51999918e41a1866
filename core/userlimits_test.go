package core

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/holdings"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/usage"
)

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

func TestSessionsWithoutAnAccountReturnBelowLevel6(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MaxUserSessions: 100_000, ClientMemory: 16 << 20})
		withTeam(t, n)
		n.store.Update(func(m *fsm.Machine) { m.Level = 5 })
		login := loginBy("x509", "CN=fleet")
		away := openClient(t, n, login)
		_ = away.Close() // its session stays
		for range 512 {
			openClient(t, n, login)
		}
		_, err := n.Open(within(t), login)
		if !errors.Is(err, sdk.CodeQuotaExceeded) {
			t.Errorf("one more session: %v", err)
		}
		login.SessionID, login.Password = away.Info().ID, resumeOf(away).Password
		openClient(t, n, login).must(get("/"))
	})
}
