package teams

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/natsmirror"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The bank is a subtree whose nodes have amounts. A rule keeps their sum constant. A client without an account gets no
// spaces, so the bank is public.
const (
	bankRoot  = "/bank"
	bankNodes = 32
	bankSum   = 100 * bankNodes
)

// A large transfer also writes the bank's root many times. A reply to a mirror has at most 1 MiB, in which these bytes take
// a third more.
const (
	largeEvery    = 50 // transfers of a writer
	paddingWrites = 600
	paddingBytes  = 1400
)

// BankPaths has the patterns for the nodes of the bank, which NATS must publish.
const BankPaths = bankRoot + "," + bankRoot + "/*"

func bankNode(i int) string { return fmt.Sprint(bankRoot, "/", i) }

// addBank makes the bank's account, nodes and rule.
func (ts *Teams) addBank() error {
	t := &team{all: ts, name: "bank"}
	ts.bank = t
	if err := t.addAccount(); err != nil {
		return err
	}
	if err := ts.run(command{"create", "--acl", OpenACL, bankRoot}); err != nil {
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
	return ts.run(command{"validator", "install", "sum", "--path", bankRoot + "/*", "--format", "json",
		"--cel", fmt.Sprint("after.children(parent).map(p, int(after.text(p))).sum() == ", bankSum)})
}

// startBank starts two writers, and a mirror for each source.
func (ts *Teams) startBank(ctx context.Context, clients *sync.WaitGroup) {
	add := func(role string, p protocol) *user {
		u := &user{team: ts.bank, role: role, protocol: p}
		ts.users = append(ts.users, u)
		return u
	}
	start := func(role string, p protocol, use func(*user, context.Context, conn) error) {
		u := add(role, p)
		clients.Go(func() { u.run(ctx, func(ctx context.Context, c conn) error { return use(u, ctx, c) }) })
	}
	zooKeeper := protocol{"zookeeper", openZooKeeper}
	start("first writer", zooKeeper, (*user).moveAmounts)
	start("second writer", zooKeeper, (*user).moveAmounts)
	sources := []protocol{zooKeeper, {"nats", ts.openMovingNATS}, {"anonymous", ts.openWithoutAccount}, {"plugin", openPlugin}}
	if ts.Servers[0].MirrorFrontend != "" {
		sources = append(sources, protocol{"second plugin's", openMirrorFrontend})
	}
	for _, p := range sources {
		start("mirror", p, (*user).checkSums)
	}
	for _, program := range ts.Mirrors {
		for name, l := range map[string]login{"account's": ts.bank.login(withPassword), "anonymous": ts.withoutAccount(login{})} {
			u := add("mirror "+filepath.Base(program), protocol{name: name})
			u.server = "any member"
			clients.Go(func() { u.checkProgram(ctx, program, l) })
		}
	}
}

func (ts *Teams) withoutAccount(l login) login {
	l.user, l.secret = ts.NATSLogin()
	return l
}

func (ts *Teams) openWithoutAccount(ctx context.Context, l login) (conn, error) {
	return ts.openMovingNATS(ctx, ts.withoutAccount(l))
}

func openMirrorFrontend(ctx context.Context, l login) (conn, error) {
	l.server.Plugin = l.server.MirrorFrontend
	return openPlugin(ctx, l)
}

// natsAddresses returns the addresses of all servers, with commas between them.
func (ts *Teams) natsAddresses() string {
	var addresses []string
	for _, server := range ts.Servers {
		addresses = append(addresses, server.NATS)
	}
	return strings.Join(addresses, ",")
}

// openMovingNATS opens a connection that moves to another server, so that a mirror continues there without a snapshot.
func (ts *Teams) openMovingNATS(_ context.Context, l login) (conn, error) {
	nc, err := nats.Connect(ts.natsAddresses(), nats.Secure(l.withoutCertificate()), nats.UserInfo(l.user, l.secret),
		nats.IgnoreDiscoveredServers(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	return &natsConn{Conn: nc}, err
}

// moveAmounts repeats a transfer until a request fails.
func (u *user) moveAmounts(ctx context.Context, c conn) (err error) {
	for err == nil && sleep.For(ctx, rand.N(writeEvery)) {
		if err = transfer(ctx, c.(zooKeeperConn), u.successes.Load()%largeEvery == largeEvery/2); err == nil {
			u.team.all.transferred.Store(c.(zooKeeperConn).LastZxid())
			u.successes.Add(1)
		} else if errors.Is(err, sdk.CodeBadArguments) { // the rule has refused it
			err = nil
		}
	}
	return err
}

// transfer moves an amount from one node to seven others. It checks no versions, so only the rule stops a lost update.
func transfer(ctx context.Context, c zooKeeperConn, large bool) error {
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
	if large { // the sum is wrong during the padding
		padding := sdk.Op{Kind: sdk.OpPut, Path: bankRoot, Data: bytes.Repeat([]byte{0xff}, paddingBytes)}
		ops = slices.Insert(ops, 1, slices.Repeat([]sdk.Op{padding}, paddingWrites)...)
	}
	_, err := c.Multi(ctx, ops...)
	return err
}

// checkSum checks an update of a mirror. A mirror works if it follows the changes, and has caught up with the writers.
func (u *user) checkSum(update mirror.Update) {
	if sum, nodes := sumOf(update.Nodes); nodes > 0 { // a member that is behind may not have the nodes yet
		u.note(Sums, sum == bankSum && nodes == bankNodes, "has the sum %d in %d nodes at zxid %#x", sum, nodes, update.Zxid)
		if !update.Fresh && update.Zxid >= u.team.all.awaited.Load() {
			u.successes.Add(1)
		}
	}
}

// checkProgram runs a program of Config.Mirrors until ctx ends. The program must outlast all faults.
func (u *user) checkProgram(ctx context.Context, program string, l login) {
	err := u.readProgram(ctx, program, l)
	u.lastError.Store(err.Error())
	if sleep.For(ctx, time.Second) { // an interrupt from the terminal may reach the program first
		u.note(Sums, false, "has ended: %v", err)
	}
}

// readProgram checks each update that a program prints, and returns why its output has ended.
func (u *user) readProgram(ctx context.Context, program string, l login) error {
	ts := u.team.all
	log, err := os.Create(filepath.Join(ts.Dir, filepath.Base(program)+"-"+l.user+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	u.lastError.Store("see " + log.Name())
	cmd := exec.CommandContext(ctx, program, bankRoot, ts.natsAddresses(), ts.CAFile)
	cmd.Stdin, cmd.Stderr = strings.NewReader(l.user+":"+l.secret), log
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	process, err := testcluster.StartProcess(cmd)
	if err != nil {
		return err
	}
	defer process.Kill()
	for lines := json.NewDecoder(output); ; {
		var update mirror.Update
		if err := lines.Decode(&update); err != nil {
			return fmt.Errorf("%w; see %s", err, log.Name())
		}
		u.checkSum(update)
	}
}

// checkSums checks each update of a mirror, until the mirror fails or nothing comes.
func (u *user) checkSums(ctx context.Context, c conn) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(callTimeout, func() { cancel(context.DeadlineExceeded) })
	defer silence.Stop()
	check := func(update mirror.Update) error {
		silence.Reset(callTimeout)
		u.checkSum(update)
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

// mirroredState has the fields of a mirror.Update that a plugin or a program sends.
type mirroredState struct {
	Fresh bool
	Zxid  int64
	Nodes map[string][]byte
}

// mirror lets the plugin keep a copy, and passes each of its updates to use.
func (c *pluginConn) mirror(ctx context.Context, root string, use func(mirror.Update) error) error {
	for data, err := c.call(ctx, pluginRequest{Verb: "mirror", Path: root}); ; data, err = c.receive(ctx) {
		var update mirror.Update
		if err == nil {
			err = json.Unmarshal(data, &update)
		}
		if err == nil {
			err = use(update)
		}
		if err != nil {
			return err
		}
	}
}
