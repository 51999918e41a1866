package teams

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/system/sleep"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
)

// The bank is a space whose nodes have amounts. A rule keeps their sum constant.
const (
	bankRoot  = "/bank"
	bankNodes = 32
	bankSum   = 100 * bankNodes
)

// BankPaths is the pattern for the nodes of the bank, which NATS must publish.
const BankPaths = bankRoot + "/*"

func bankNode(i int) string { return fmt.Sprint(bankRoot, "/", i) }

// addBank makes the bank's account, space, nodes and rule.
func (ts *Teams) addBank() error {
	t := &team{all: ts, name: "bank"}
	ts.bank = t
	if err := t.addAccount(); err != nil {
		return err
	}
	if err := ts.run(command{"space", "add", t.name, bankRoot}, command{"setacl", bankRoot, OpenACL}, t.grant()); err != nil {
		return err
	}
	ops := make([]sdk.Op, bankNodes)
	for i := range ops {
		ops[i] = sdk.Op{Kind: sdk.OpPut, Path: bankNode(i), Data: fmt.Append(nil, bankSum/bankNodes)}
	}
	err := retry(func(ctx context.Context) error {
		c, err := dialZooKeeper(ctx, t.login(withToken))
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Multi(ctx, ops...)
		return err
	})
	if err != nil {
		return err
	}
	return ts.run(t.asOwner("validator", "install", "bank:sum", "--path", bankRoot+"/*", "--format", "json",
		"--cel", fmt.Sprint("after.children(parent).map(p, int(after.text(p))).sum() == ", bankSum)))
}

// startBank starts two writers, and a mirror for each source.
func (ts *Teams) startBank(ctx context.Context, clients *sync.WaitGroup) {
	start := func(role string, p protocol, use func(*user, context.Context, conn) error) {
		u := &user{team: ts.bank, role: role, protocol: p}
		ts.users = append(ts.users, u)
		clients.Go(func() { u.run(ctx, func(ctx context.Context, c conn) error { return use(u, ctx, c) }) })
	}
	zooKeeper := protocol{"zookeeper", openZooKeeper}
	start("first writer", zooKeeper, (*user).moveAmounts)
	start("second writer", zooKeeper, (*user).moveAmounts)
	for _, p := range []protocol{zooKeeper, {"nats", ts.openMovingNATS}, {"plugin", openPlugin}} {
		start("mirror", p, (*user).checkSums)
	}
}

// openMovingNATS opens a connection that moves to another server, so that a mirror continues there without a snapshot.
func (ts *Teams) openMovingNATS(_ context.Context, l login) (conn, error) {
	var urls []string
	for _, server := range ts.Servers {
		urls = append(urls, server.NATS)
	}
	nc, err := nats.Connect(strings.Join(urls, ","), nats.Secure(l.withoutCertificate()), nats.UserInfo(l.user, l.secret),
		nats.IgnoreDiscoveredServers(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	return &natsConn{Conn: nc}, err
}

// moveAmounts repeats a transfer until a request fails.
func (u *user) moveAmounts(ctx context.Context, c conn) (err error) {
	for err == nil && sleep.For(ctx, rand.N(writeEvery)) {
		if err = transfer(ctx, c.(zooKeeperConn)); err == nil {
			u.successes.Add(1)
		} else if errors.Is(err, sdk.CodeBadArguments) { // the rule has refused it
			err = nil
		}
	}
	return err
}

// transfer moves an amount from one node to seven others. It checks no versions, so only the rule stops a lost update.
func transfer(ctx context.Context, c zooKeeperConn) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var ops []sdk.Op
	changes := []int{-7, 1, 1, 1, 1, 1, 1, 1}
	for i, node := range rand.Perm(bankNodes)[:len(changes)] {
		data, _, err := c.Get(ctx, bankNode(node))
		if err != nil {
			return err
		}
		amount, _ := strconv.Atoi(string(data)) // the rule accepts only numbers
		ops = append(ops, sdk.Op{Kind: sdk.OpPut, Path: bankNode(node), Data: fmt.Append(nil, amount+changes[i])})
	}
	_, err := c.Multi(ctx, ops...)
	return err
}

// checkSums checks each update of a mirror, until the mirror fails or nothing comes.
func (u *user) checkSums(ctx context.Context, c conn) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(callTimeout, func() { cancel(context.DeadlineExceeded) })
	defer silence.Stop()
	check := func(update mirror.Update) error {
		silence.Reset(callTimeout)
		if sum, nodes := sumOf(update.Nodes); nodes > 0 { // a member that is behind may not have the nodes yet
			u.note(Sums, sum == bankSum && nodes == bankNodes, "has the sum %d in %d nodes at zxid %d", sum, nodes, update.Zxid)
			u.successes.Add(1)
		}
		return nil
	}
	var source mirror.Source
	switch c := c.(type) {
	case *pluginConn:
		return c.mirror(ctx, bankRoot, check)
	case *natsConn:
		source = natsmirror.Source(c.Conn, "")
	case zooKeeperConn:
		source = new(mirror.Sessions).Source(c.Client)
	}
	_ = mirror.Keep(ctx, func(ctx context.Context, root string, send func(mirror.Update) error) error {
		cancel(source(ctx, root, send)) // the next attempt gets a new connection
		return nil
	}, bankRoot, check)
	return context.Cause(ctx)
}

// sumOf returns the sum of the amounts in a copy of the bank, and their number.
func sumOf(copied map[string][]byte) (sum, nodes int) {
	for path, data := range copied {
		if amount, _ := strconv.Atoi(string(data)); path != bankRoot {
			sum, nodes = sum+amount, nodes+1
		}
	}
	return sum, nodes
}

// mirroredState is what the plugin tells of an update of its mirror.
type mirroredState struct {
	Zxid  int64
	Nodes map[string][]byte
}

// mirror lets the plugin keep a copy, and passes each of its updates to use.
func (c *pluginConn) mirror(ctx context.Context, root string, use func(mirror.Update) error) error {
	for data, err := c.call(ctx, pluginRequest{Verb: "mirror", Path: root}); ; data, err = c.receive(ctx) {
		var state mirroredState
		if err == nil {
			err = json.Unmarshal(data, &state)
		}
		if err == nil {
			err = use(mirror.Update{Zxid: state.Zxid, Nodes: state.Nodes})
		}
		if err != nil {
			return err
		}
	}
}
