package core

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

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
		"KeyEventPage": {needData, func() error { return errOf(n.KeyEventPage(ctx, root, all, 1, 0)) }},
		"KeyEvents":    {needData, func() error { return errOf(n.KeyEvents(ctx, root, all, 1)) }},
		"KeyUsers":     {needData, func() error { return errOf(n.KeyUsers(ctx, root, who)) }},
		"LeaseTTLs":    {needData, func() error { return errOf(n.LeaseTTLs(ctx)) }},
		"ReadKeys":     {needData, func() error { return errOf(n.ReadKeys(ctx, root, 0, new(sdk.KeyTxn))) }},
		"Sessions":     {needData, func() error { return errOf(n.Sessions(ctx)) }},
		"Snapshot":     {needData, func() error { return closed(n.Snapshot(ctx, "/")) }},
		"StreamOf":     {needData, func() error { return errOf(n.StreamOf(ctx, who, false)) }},

		"MoveLeader": {needRecentData, func() error { return n.MoveLeader(ctx, sdk.Operator{}, "n2") }},
		"SnapshotAs": {needRecentData, func() error { return closed(n.SnapshotAs(ctx, who, "/")) }},
	}
}

// otherMethods names the remaining methods of Node, by the reason for which gatedCalls lacks them.
var otherMethods = map[string]string{
	"they pass Node.refusal without a wait, and the tests below call them": "Open Follow",
	"it returns no data, and waits for the leader":                         "Sync",
	"only a session uses them, and a read-only session accepts old logins": "SASLSecrets",
	"they use no replicated state": "Admit AwaitOutage CheckFrontendIdentity CheckLogin ClientBudget Clients Close Link PrepareStop " +
		"Revocations Revoke",
	"status, doctor and metrics must describe a member that cannot serve": "ACL AccountCounts Activity ContinuousBackups Counts Denials " +
		"DenialsFor FeatureLevels GateStats HashedUsers Identities Integrity IsAdministrator Level Measure MemberStates MemoryUse " +
		"OperatorRequests Rules RulesFor SpaceStats Status Trouble Vitals VitalsOf",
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
		w.do(access.Request{Do: access.AddAccount, Name: "ann"})
		revoked, writer := tokenOf(w), openClient(t, w.node, sdk.Login{})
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
		reader := openClient(t, n, sdk.Login{ReadOnly: true})
		if err := reader.Submit(within(t), 1, &sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(fresh)}); err == nil {
			replies := make([]sdk.Message, 1)
			if count, _ := reader.Next(within(t), replies); count > 0 {
				t.Errorf("a recent token in a read-only session gets %v, want the end of the connection", replies[0].Code)
			}
		}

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
