package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// TestClientsWaitForTheNextLeader: a client that connects to a follower when the leader is gone gets its session there.
func TestClientsWaitForTheNextLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		old := openClient(t, c.nodes[leader], sdk.Login{})
		old.must(create("/a", "0"))
		info := old.Info()
		follower := c.nodes[followers[0]]
		opened := make(chan error, 1)
		term := follower.leadership.leaderTerm.Load()
		c.stop(leader)
		go func() {
			s, err := follower.Open(within(t), sdk.Login{SessionID: info.ID, Password: info.Password[:]})
			if err == nil {
				err = s.Close()
			}
			opened <- err
		}()
		if err := <-opened; err != nil {
			t.Fatal(err)
		}
		if now := follower.leadership.leaderTerm.Load(); now == term {
			t.Errorf("the leader of term %d is gone, and a session was opened in that term", now)
		}
	})
}

// TestClientsWaitForNothingElse: without a majority the wait ends by itself, and it ends when the client gives up, when the
// node stops, and for what no leader would change.
func TestClientsWaitForNothingElse(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n := c.nodes[followers[0]]
		c.stop(leader)
		c.stop(followers[1])
		await(t, "the majority is lost", func() bool { return n.leadership.NotServing() != nil })
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := n.Open(ctx, sdk.Login{}); !errors.Is(err, sdk.ErrNotServing) {
			t.Errorf("the client has given up: %v", err)
		}
		if _, err := n.Open(within(t), sdk.Login{}); !errors.Is(err, errNoLeader) || n.leadership.leaderless() < readOnlyWait {
			t.Errorf("without a majority: %v after %v", err, n.leadership.leaderless())
		}
		c.restart(leader)
		await(t, "the majority is back", func() bool { return n.leadership.LeaderTerm() != 0 })
		c.stop(leader)
		await(t, "the leader is lost", func() bool { return n.leadership.LeaderTerm() == 0 })
		refused := make(chan error, 1)
		go func() {
			_, err := n.Open(within(t), sdk.Login{})
			refused <- err
		}()
		synctest.Wait()
		if len(refused) > 0 {
			t.Fatalf("the client has not waited: %v", <-refused)
		}
		c.stop(followers[0])
		if err := <-refused; !errors.Is(err, errStopping) {
			t.Errorf("the node stops: %v", err)
		}
	})
}

// oldTermLog is a log that has not stored the next term yet, and has last heard from another leader at a fixed time.
type oldTermLog struct {
	healthyLog
	contact time.Time
}

func (l oldTermLog) Status() replica.Status { return replica.Status{Term: 2, LeaderContact: l.contact} }

// A leader that hands over becomes a follower, and then syncs the next term to its disk. Meanwhile raft reports the old
// term, and the last contact with the leader before. That is no silence, so the member must not refuse its clients to save
// their leases. A follower counts the same time as silence.
func TestLeaderThatHandsOverKeepsTheClientsWithLeases(t *testing.T) {
	for name, test := range map[string]struct {
		leads, hasFollowed bool
		ttl, keeps         time.Duration
	}{
		"the first leader": {leads: true, ttl: 6 * time.Second, keeps: 2 * time.Second},
		"a later leader":   {leads: true, hasFollowed: true, ttl: 6 * time.Second, keeps: 2 * time.Second},
		"a short lease":    {leads: true, ttl: time.Second, keeps: time.Second}, // two election timeouts
		"a follower":       {hasFollowed: true, ttl: 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				source := openNode(t, Config{ID: "n1"})
				openClient(t, source, sdk.Login{}).must(sdk.Op{Kind: sdk.OpGrantLease, TTL: test.ttl.Milliseconds()})
				var log oldTermLog
				if test.hasFollowed {
					log.contact = time.Now()
				}
				n := wired(t, Config{}, log)
				if err := (machine{n}).Restore(bytes.NewReader(capture(t, source))); err != nil {
					t.Fatal(err)
				}
				go n.proposer.sender.Run(t.Context())
				if test.leads {
					machine{n}.Lead(2)
				} else {
					machine{n}.Follow("n2", 2)
				}
				time.Sleep(time.Minute)

				lost, refuses := time.Now(), func() bool { return n.leadership.NotServing() != nil || n.leadership.hopeless() != nil }
				machine{n}.Follow("", 2)
				for synctest.Wait(); !refuses(); synctest.Wait() {
					time.Sleep(100 * time.Millisecond)
				}
				if kept := time.Since(lost); kept != test.keeps {
					t.Errorf("the member has refused sessions and reads after %v, want %v", kept, test.keeps)
				}
			})
		})
	}
}

func moveLeaderOp(to string) sdk.Op {
	return sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Members: "leader=" + to}}
}

// The operator's member is in turn a bystander, the successor, and the leader. Clients write at all members meanwhile.
func TestMoveLeaderThroughAnyMember(t *testing.T) {
	for through, name := range []string{"bystander", "successor", "leader"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				network, _ := networks.Load(t)
				network.(*simnet.Network).SetLatency(20 * time.Millisecond)
				audit := new(auditLog)
				c := openClusterWith(t, Config{ElectionTimeout: time.Second, Audit: audit.add})
				leader, followers := c.leader()
				all, to := []int{followers[0], followers[1], leader}, c.list[followers[1]].ID
				n, operator := c.nodes[all[through]], c.bossAt(all[through])
				term := n.leadership.LeaderTerm()
				openClient(t, n, sdk.Login{}).ask(moveLeaderOp(to))
				audit.expect(t, fmt.Sprintf("anybody: moveLeader %s: failed %d", to, sdk.CodeNoAuth))
				writeThrough(t, c, all, time.Second, func() {
					for range 2 { // the second request changes nothing
						failure := operator.ask(moveLeaderOp(to)).Result.Data
						if now := n.log.Status().Leader; len(failure) > 0 || now != to || n.leadership.LeaderTerm() != term+1 {
							t.Errorf("%q leads, want %s after one election; the reply is %q", now, to, failure)
						}
						audit.expect(t, "boss: moveLeader "+to+": done")
					}
				})
			})
		})
	}
}

func TestMoveLeaderRefusesAnUnfitMember(t *testing.T) {
	simulate(t, func(t *testing.T) {
		audit := new(auditLog)
		c := openClusterWith(t, Config{Audit: audit.add})
		leader, followers := c.leader()
		operator, unfit := c.bossAt(followers[0]), c.list[followers[1]]
		term := c.nodes[leader].leadership.OwnTerm()
		refused := func(to, want string) {
			t.Helper()
			got := string(operator.ask(moveLeaderOp(to)).Result.Data)
			if now := c.nodes[leader].leadership.OwnTerm(); !strings.Contains(got, want) || now != term {
				t.Errorf("got %q in term %d, want %q in term %d", got, now, want, term)
			}
			audit.expect(t, "boss: moveLeader "+to+": failed 0")
		}
		refused("n9", `"n9" is not a member`)
		refused("", `"" is not a member`)

		network, _ := networks.Load(t)
		from, _, _ := strings.Cut(unfit.Addr, ":")
		to, _, _ := strings.Cut(c.list[leader].Addr, ":")
		network.(*simnet.Network).CutDialed(from, to) // the member answers, but cannot sync
		refused(unfit.ID, unfit.ID+" lags behind the leader")
		network.(*simnet.Network).Heal()

		c.stop(followers[1])
		refused(unfit.ID, unfit.ID+" does not answer")
	})
}

// distantStory runs a story on members that are 200 ms apart, there and back or each way, and with the least timeout.
// The election timeout is ten round trips, as the manual advises.
func distantStory(t *testing.T, story func(t *testing.T, c *testCluster, timeout time.Duration)) {
	for _, millis := range []int{10, 200, 400} {
		roundTrip := time.Duration(millis) * time.Millisecond
		t.Run(roundTrip.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				network, _ := networks.Load(t)
				network.(*simnet.Network).SetLatency(roundTrip / 2)
				story(t, openClusterWith(t, Config{ElectionTimeout: 10 * roundTrip}), 10*roundTrip)
			})
		})
	}
}

// writeThrough has a client at each of some members write before, during and after an event. Each must keep its connection,
// and each write must have one effect.
func writeThrough(t *testing.T, c *testCluster, at []int, timeout time.Duration, event func()) {
	t.Helper()
	var writers sync.WaitGroup
	defer writers.Wait()
	for _, i := range at {
		writer, path := openClient(t, c.nodes[i], sdk.Login{Timeout: 10 * timeout}), fmt.Sprint("/writer", i)
		writer.must(create(path, ""))
		writers.Go(func() {
			for version := int32(1); version <= 20; version++ {
				reply, err := writer.try(set(path, "x"))
				if err != nil || reply.Code != sdk.OK || reply.Result.Stat.Version != version {
					t.Errorf("write %d to %s: %v, %v, version %d", version, path, err, reply.Code, reply.Result.Stat.Version)
					return
				}
			}
		})
	}
	sleep.For(t.Context(), timeout/3)
	event()
}

func TestDistantMembersKeepTheirClientsWhenTheLeaderDies(t *testing.T) {
	distantStory(t, func(t *testing.T, c *testCluster, timeout time.Duration) {
		leader, followers := c.leader()
		term := c.nodes[leader].leadership.OwnTerm()
		writeThrough(t, c, followers, timeout, func() {
			// One follower misses the last writes. So only the other can win, and raft's random timers cannot split the votes.
			network, _ := networks.Load(t)
			from, _, _ := strings.Cut(c.list[leader].Addr, ":")
			to, _, _ := strings.Cut(c.list[followers[0]].Addr, ":")
			network.(*simnet.Network).CutOneWay(from, to)
			sleep.For(t.Context(), timeout/2)
			c.nodes[leader].cfg.PeerListener.(*simnet.Listener).Kill()
		})
		now := c.nodes[followers[0]].leadership.LeaderTerm()
		if now != term+1 {
			t.Errorf("term %d follows term %d, want one election", now, term)
		}
	})
}

func TestDistantMembersAnswerAndHandOver(t *testing.T) {
	distantStory(t, func(t *testing.T, c *testCluster, timeout time.Duration) {
		leader, followers := c.leader()
		n := c.nodes[leader]
		term := n.leadership.OwnTerm()
		for _, m := range n.MemberStates(within(t)) {
			if m.Problem != "" {
				t.Errorf("%s counts as down: %s", m.ID, m.Problem)
			}
		}
		levels := n.FeatureLevels(within(t)).Members
		if levels[c.list[followers[0]].ID] != FeatureLevel {
			t.Errorf("the feature levels are %v", levels)
		}
		_, err := question.Ask(within(t), n.log, c.list[followers[0]].ID, question.Vitals, nil)
		if err != nil {
			t.Errorf("a question: %v", err)
		}
		writeThrough(t, c, followers, timeout, func() { n.PrepareStop(within(t)) })
		now := n.leadership.LeaderTerm()
		if now != term+1 || n.leadership.OwnTerm() != 0 {
			t.Errorf("term %d follows term %d, want one handover", now, term)
		}
	})
}

func TestTheElectionTimeoutHasARange(t *testing.T) {
	for _, timeout := range []time.Duration{-1, minElectionTimeout - 1, maxElectionTimeout + 1} {
		_, err := Open(Config{ID: "n1", ElectionTimeout: timeout})
		if err == nil || !strings.Contains(err.Error(), "from 100ms to 5s") {
			t.Errorf("%v: %v", timeout, err)
		}
	}
}

// gatedCall is a method of Node that answers from the replicated state.
type gatedCall struct {
	need need
	call func() error
}

// gatedCalls returns a call of each method that must pass Node.mayAnswer, by the method's name.
func gatedCalls(ctx context.Context, n *Node) map[string]gatedCall {
	const root = sdk.KeyRoot("/keys")
	who := []sdk.Identity{sdk.Super}
	by, all := sdk.Operator{Identities: who}, sdk.KeyPrefix("")
	errOf := func(_ any, err error) error { return err }
	missing := func(reasons map[string]string) error {
		if why := reasons[n.cfg.ID]; why != "" {
			return errors.Join(sdk.ErrNotServing, errors.New(why))
		}
		return nil
	}
	closed := func(c interface{ Close() error }, err error) error {
		if err != nil {
			return err
		}
		return c.Close()
	}
	return map[string]gatedCall{
		"LogIn":          {needAccounts, func() error { return errOf(n.LogIn(ctx, sdk.Credentials{Link: sdk.Identity{Scheme: "ip", ID: "::1"}})) }},
		"AwaitRights":    {needAccounts, func() error { return errOf(n.AwaitRights(ctx, who, 0)) }},
		"KeyStatus":      {needAccounts, func() error { return errOf(n.KeyStatus(ctx, root)) }},
		"ClusterDenials": {needAccounts, func() error { return missing(n.ClusterDenials(ctx, who).Missing) }},
		"DenialCounts": {needAccounts, func() error { // a member without a leader adds itself to Missing, and asks the others
			if counts := n.DenialCounts(ctx, who); len(counts.Missing) == 1 && !n.isRetired() {
				return missing(counts.Missing)
			}
			return nil
		}},

		"Access":       {needData, func() error { return errOf(n.Access(ctx, by, access.Request{Do: access.ListAccounts})) }},
		"AwaitStreams": {needData, func() error { return errOf(n.AwaitStreams(ctx, 0)) }},
		"CheckKeys":    {needData, func() error { return n.CheckKeys(ctx, root, who, nil) }},
		"EndSession":   {needData, func() error { return n.EndSession(ctx, 1<<40) }},
		"EndSessionAs": {needData, func() error { return n.EndSessionAs(ctx, by, 1<<40) }},
		"FollowAs":     {needData, func() error { return closed(n.FollowAs(ctx, who, sdk.Following{})) }},
		"GetKeys":      {needData, func() error { return errOf(n.GetKeys(ctx, who, root, sdk.KeyRequest{Span: all, Stale: true})) }},
		"Inspect":      {needData, func() error { return errOf(n.Inspect(ctx, get("/"))) }},
		"KeyEventPage": {needData, func() error { return errOf(n.KeyEventPage(ctx, root, all, 1, 0)) }},
		"KeyEvents":    {needData, func() error { return errOf(n.KeyEvents(ctx, root, all, 1)) }},
		"KeyUsers":     {needData, func() error { return errOf(n.KeyUsers(ctx, root, who)) }},
		"LeaseTTLs":    {needData, func() error { return errOf(n.LeaseTTLs(ctx)) }},
		"ReadKeys":     {needData, func() error { return errOf(n.ReadKeys(ctx, root, 0, new(sdk.KeyTxn))) }},
		"Sessions":     {needData, func() error { return errOf(n.Sessions(ctx)) }},
		"Snapshot":     {needData, func() error { return closed(n.Snapshot(ctx, "/")) }},
		"StreamOf":     {needData, func() error { return errOf(n.StreamOf(ctx, who, false)) }},

		"ManageSubscriptions": {needData, func() error {
			return errOf(n.ManageSubscriptions(ctx, sdk.Subscriber{}, sdk.SubscriptionCommand{Do: sdk.ListSubscriptions}))
		}},
		"NextChanges": {needData, func() error { return errOf(n.NextChanges(ctx, sdk.Subscriber{}, sdk.SubscriptionRequest{})) }},

		"MoveLeader": {needRecentData, func() error { return n.MoveLeader(ctx, sdk.Operator{}, "n2") }},
		"SnapshotAs": {needRecentData, func() error { return closed(n.SnapshotAs(ctx, who, "/")) }},
	}
}

// otherMethods names the remaining methods of Node, by the reason for which gatedCalls lacks them.
var otherMethods = map[string]string{
	"they pass Node.refusal without a wait, and the tests below call them": "Open Follow",
	"it returns no data, and waits for the leader":                         "Sync",
	"only a session uses them, and a read-only session accepts old logins": "SASLSecrets",
	"it names the user of a lease that Inspect has found":                  "LeaseUsers",
	"they use no replicated state": "Admit AwaitOutage CheckLogin ClientBudget Clients Close Link PrepareStop " +
		"Revocations Revoke",
	"status, doctor and metrics must describe a member that cannot serve": "ACL AccountCounts Activity ContinuousBackups Counts Denials " +
		"DenialsFor FeatureLevels GateStats HashedUsers HasUnreadChanges Identities Integrity IsAdministrator Level Measure MemberStates " +
		"MemoryUse OperatorRequests RuleTotals Rules RulesFor SpaceStats Status Trouble Vitals VitalsOf",
}

func TestEveryMethodSaysWhatItNeeds(t *testing.T) {
	listed := slices.Collect(maps.Keys(gatedCalls(t.Context(), nil)))
	for _, names := range otherMethods {
		listed = append(listed, strings.Fields(names)...)
	}
	for method := range reflect.TypeFor[*Node]().Methods() {
		if at := slices.Index(listed, method.Name); at >= 0 {
			listed = slices.Delete(listed, at, at+1)
		} else {
			t.Errorf("Node.%s is new: let it call mayAnswer and add it to gatedCalls, or give a reason in otherMethods", method.Name)
		}
	}
	if len(listed) > 0 {
		t.Errorf("the tables have %v twice, or Node lacks these methods", listed)
	}
}

// wantRefusals checks that a member refuses exactly the calls that have at least some need.
func wantRefusals(t *testing.T, n *Node, from need, want error) {
	t.Helper()
	ctx := within(t)
	for name, c := range gatedCalls(ctx, n) {
		err := c.call()
		if refused := errors.Is(err, want); refused != (c.need >= from) || ctx.Err() != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// tokenOf adds a token to the account ann.
func tokenOf(w *teams) (secret string) {
	secret, hash := access.NewToken()
	w.do(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash})
	return secret
}

func logInWith(t *testing.T, n *Node, secret string) ([]sdk.Identity, error) {
	return n.LogIn(within(t), sdk.Credentials{Secret: secret})
}

func snapshotValue(t *testing.T, n *Node, path string) string {
	t.Helper()
	snapshot, err := n.Snapshot(within(t), path)
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	nodes := make([]sdk.Change, 1)
	_, _ = snapshot.Next(within(t), nodes)
	return string(nodes[0].Data)
}

// The whole cluster stops. One member returns, with a snapshot from before a write, a revocation and a new token.
func TestStartingMemberAnswersNobody(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		w := &teams{t: t, node: c.nodes[0]}
		awaitLevel(t, w.node)
		certificate := sdk.Identity{Scheme: "x509", ID: "CN=ann"}
		w.do(access.Request{Do: access.AddAccount, Name: "ann", Identities: []sdk.Identity{certificate}})
		revoked, writer := tokenOf(w), openClient(t, w.node, sdk.Login{})
		formerAnn, _ := logInWith(t, w.node, revoked)
		writer.must(create("/switch", "old"))
		time.Sleep(time.Second)
		if err := w.node.log.log.(*replica.Log).Snapshot(); err != nil {
			t.Fatal(err)
		}
		w.do(access.Request{Do: access.RevokeToken, Name: access.TokenID(access.HashToken(revoked))})
		writer.must(set("/switch", "new"))
		fresh := tokenOf(w)
		ann, _ := logInWith(t, w.node, fresh)
		for i := range c.nodes {
			c.stop(i)
		}

		operator := []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: "operator"}}
		n := openQuiet(t, Config{
			ID: "n1", Dir: c.dirs[0], Members: c.list, PeerListener: listenAt(t, c.list[0].Addr), ReadOnly: true,
			HasFileUser: func(user string) bool { return user == "operator" },
			FileUser:    func(string, string) []sdk.Identity { return operator },
		})
		feed, err := n.Follow(within(t), sdk.Following{From: n.store.Zxid() - 1})
		if err != nil {
			t.Fatal(err)
		}
		followed := make(chan error, 1)
		go func() {
			_, err := feed.Next(t.Context(), make([]sdk.Transaction, 1))
			followed <- err
		}()
		wantRefusals(t, n, needAccounts, sdk.ErrNotServing)
		for _, secret := range []string{revoked, fresh} {
			if _, err := logInWith(t, n, secret); !errors.Is(err, sdk.ErrNotServing) || errors.Is(err, sdk.CodeAuthFailed) {
				t.Errorf("a login with a token: %v", err)
			}
		}
		for _, readOnly := range []bool{false, true} {
			if _, err := n.Open(within(t), sdk.Login{Identities: ann, ReadOnly: readOnly}); !errors.Is(err, sdk.ErrNotServing) {
				t.Errorf("a session for a recent login: %v", err)
			}
		}
		if reply, err := n.Access(within(t), sdk.Operator{}, access.Request{Do: access.Self}); reply.Code != sdk.CodeConnectionLoss {
			t.Errorf("a request about accounts has the code %v: %v", reply.Code, err)
		}
		if len(followed) > 0 {
			t.Fatalf("the frontend's own feed has returned: %v", <-followed)
		}
		if _, err := n.LogIn(within(t), sdk.Credentials{User: "operator", Secret: "secret"}); err != nil {
			t.Errorf("a user of the configuration: %v", err)
		}
		if got := openClient(t, n, sdk.Login{ReadOnly: true}).must(get("/switch")).Result.Data; string(got) != "old" {
			t.Errorf("a read-only session reads %q", got)
		}
		for name, op := range map[string]sdk.Op{
			"a recent token":  {Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(fresh)},
			"a revoked token": {Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(revoked)},
			"a digest login":  {Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte("ann:" + revoked)},
			"a SASL login":    {Kind: sdk.OpSASL, Who: formerAnn[1]},
		} {
			if err := openClient(t, n, sdk.Login{ReadOnly: true}).Submit(within(t), 1, &op); !errors.Is(err, sdk.ErrNotServing) {
				t.Errorf("%s in a read-only session gets %v, want the end of the connection", name, err)
			}
		}
		for _, who := range [][]sdk.Identity{formerAnn, {certificate}} {
			if _, err := n.Open(within(t), sdk.Login{Identities: who, ReadOnly: true}); !errors.Is(err, sdk.ErrNotServing) {
				t.Errorf("a read-only session for %v: %v", who, err)
			}
		}
		openClient(t, n, sdk.Login{ReadOnly: true}).must(sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte("operator:secret")})

		c.restart(1)
		awaitServing(t, n)
		_, ofRevoked := logInWith(t, n, revoked)
		_, ofFresh := logInWith(t, n, fresh)
		if value := snapshotValue(t, n, "/switch"); value != "new" || !errors.Is(ofRevoked, sdk.ErrWrongLogin) || ofFresh != nil {
			t.Errorf("with a majority the value is %q; the revoked token: %v; the recent token: %v", value, ofRevoked, ofFresh)
		}
		if err := <-followed; err != nil {
			t.Errorf("the frontend's own feed: %v", err)
		}
	})
}

// A member that has served keeps its logins and data for reads that may be stale. It cannot judge a token that it lacks.
func TestMemberThatIsCutOffAnswersOnlyStaleReads(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		w, n := &teams{t: t, node: c.nodes[leader]}, c.nodes[followers[0]]
		awaitLevel(t, w.node)
		w.do(access.Request{Do: access.AddAccount, Name: "ann"})
		early := tokenOf(w)
		time.Sleep(time.Second)
		network, _ := networks.Load(t)
		host, _, _ := strings.Cut(c.list[followers[0]].Addr, ":")
		network.(*simnet.Network).Pause(host)
		defer network.(*simnet.Network).Resume(host)
		time.Sleep(10 * time.Second)

		wantRefusals(t, n, needRecentData, sdk.ErrNotServing)
		_, ofEarly := logInWith(t, n, early)
		if _, ofFresh := logInWith(t, n, tokenOf(w)); ofEarly != nil || !errors.Is(ofFresh, sdk.ErrNotServing) {
			t.Errorf("an early token: %v; a recent token: %v", ofEarly, ofFresh)
		}
	})
}

// A program calls a single server right after Open, and gets the newest data however long the start takes.
func TestCallsWaitForTheStartOfASingleServer(t *testing.T) {
	for name := range gatedCalls(t.Context(), nil) {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				n := openQuiet(t, Config{ID: "n1"})
				if err := gatedCalls(within(t), n)[name].call(); errors.Is(err, sdk.ErrNotServing) || n.isStarting() {
					t.Errorf("the server is starting: %v; the call: %v", n.isStarting(), err)
				}
			})
		})
	}
	t.Run("slow disk", func(t *testing.T) {
		simulate(t, func(t *testing.T) {
			disk, listener := disktest.New(), listen(t)
			cfg := Config{ID: "n1", Dir: t.TempDir(), Disk: disk, PeerListener: listener}
			n := openNode(t, cfg)
			openClient(t, n, sdk.Login{}).must(create("/switch", "new"))
			_ = n.Close()
			disk.Slow(1800 * time.Millisecond)
			cfg.PeerListener = listenAt(t, listener.Addr().String())
			n = openQuiet(t, cfg)
			began := time.Now()
			if value := snapshotValue(t, n, "/switch"); value != "new" || time.Since(began) <= sdk.OutageDelay+outageInterval {
				t.Errorf("the value is %q after %v", value, time.Since(began))
			}
			disk.Slow(0)
		})
	})
}

// n3 is rescued while the others run. n1 then refuses all reads, also after a restart and during a stop.
func TestRetiredMemberRefusesEveryRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		id, err := strconv.ParseUint(c.nodes[0].log.Status().Cluster, 16, 64)
		c.stop(2)
		c.dirs[2] = t.TempDir()
		err = errors.Join(err, disk.Create(c.dirs[2], c.list[2:], disk.Backup{
			Retires: disk.Retired("").With(cluster.ID(id)), Configured: c.list,
			Entries: func(yield func(disk.Stored, error) bool) {
				yield(disk.Stored{Index: 1, Term: 1, Kind: disk.KindNoop}, nil)
			},
		}))
		if err != nil {
			t.Fatal(err)
		}
		c.restart(2)
		time.Sleep(time.Minute)
		wantRetired(t, c.nodes[0], sdk.OutageRetired)

		c.stop(0)
		c.stop(1)
		c.stop(2)
		n := openQuiet(t, Config{ID: "n1", Dir: c.dirs[0], Members: c.list, PeerListener: listenAt(t, c.list[0].Addr), ReadOnly: true})
		wantRetired(t, n, sdk.OutageRetired)
		n.PrepareStop(t.Context())
		wantRetired(t, n, sdk.OutageStopping)
	})
}

func wantRetired(t *testing.T, n *Node, want sdk.Outage) {
	t.Helper()
	if outage, _ := n.leadership.outage.Current(); outage != want {
		t.Errorf("the outage is %q, want %q", outage, want)
	}
	wantRefusals(t, n, needData, sdk.OutageRetired)
	ctx := within(t)
	errOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"Open":   errOf(n.Open(ctx, sdk.Login{ReadOnly: true})),
		"Follow": errOf(n.Follow(ctx, sdk.Following{Patient: true})),
	} {
		if !errors.Is(err, sdk.OutageRetired) {
			t.Errorf("%s: %v", name, err)
		}
	}
	status, _ := n.Status(ctx)
	if members := n.MemberStates(ctx); status.Why != replica.Retired.Error() || len(status.Warnings)+len(members) > 0 {
		t.Errorf("the member says %q, with the warnings %q and the members %v", status.Why, status.Warnings, members)
	}
}

// An election is no outage. The loss of the majority is one: it ends feeds and reads, until the majority is back.
func TestOutageBeginsOnlyWhenNoLeaderComes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n := c.nodes[followers[0]]
		follow := func(patient bool) chan error {
			ended := make(chan error, 1)
			go func() {
				feed, err := n.Follow(t.Context(), sdk.Following{Patient: patient})
				for err == nil {
					_, err = feed.Next(t.Context(), make([]sdk.Transaction, 1))
				}
				ended <- err
			}()
			return ended
		}
		ordinary, patient := follow(false), follow(true)
		_, changed := n.leadership.outage.Current()

		c.stop(leader)
		select {
		case <-changed:
			t.Fatal("an election was an outage")
		case <-time.After(2 * sdk.OutageDelay):
		}

		c.stop(followers[1])
		if err := n.Sync(within(t)); !errors.Is(err, sdk.OutageCutOff) {
			t.Fatalf("a read without a majority: %v", err)
		}
		time.Sleep(time.Second)
		if len(ordinary) != 1 || len(patient) != 0 {
			t.Errorf("%d ordinary and %d patient feeds have ended, want 1 and 0", len(ordinary), len(patient))
		}

		c.restart(leader)
		if outage, err := n.AwaitOutage(within(t), sdk.OutageCutOff); outage != sdk.NoOutage {
			t.Errorf("with a majority: %v, %v", outage, err)
		}
	})
}

// A member keeps its sessions through a handover only if it has a leader afterwards.
func TestHandoverThatFails(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		n, client := c.nodes[leader], openClient(t, c.nodes[followers[0]], sdk.Login{Timeout: 40 * time.Second})

		began := time.Now()
		_ = n.handover.Run(t.Context(), n.leadership.OwnTerm(), func(context.Context) error { return errNoLeader })
		client.must(create("/a", ""))
		if took := time.Since(began); took > time.Second {
			t.Errorf("a write after a refused transfer took %v", took)
		}

		began = time.Now()
		_ = n.handover.Run(t.Context(), n.leadership.OwnTerm(), func(context.Context) error {
			c.stop(followers[1])
			return nil
		})
		(machine{c.nodes[followers[0]]}).Follow("", 0) // as if the leader had died
		time.Sleep(4*time.Second - time.Since(began))
		if _, err := client.try(get("/a")); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("a read at a member that has got no new leader: %v", err)
		}
	})
}

// TestStoppingStays: a node that was closed opens no session, not even one that only reads, whatever the log still told
// of leaders while it ended.
func TestStoppingStays(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", ReadOnly: true})
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		for _, last := range []struct {
			what string
			tell func()
		}{
			{"nothing more", func() {}},
			{"no leader", func() { machine{n}.Follow("", 9) }},
			{"another leader", func() { machine{n}.Follow("n2", 9) }},
			{"that it leads", func() { machine{n}.Lead(9) }},
		} {
			last.tell()
			for _, readOnly := range []bool{false, true} {
				if s, err := n.Open(within(t), sdk.Login{ReadOnly: readOnly}); !errors.Is(err, errStopping) {
					t.Errorf("told %s: a session %v, read-only %v, is opened: %v", last.what, s, readOnly, err)
				}
			}
			if status, _ := n.Status(within(t)); status.Serving {
				t.Errorf("told %s: %+v", last.what, status)
			}
		}
	})
}
