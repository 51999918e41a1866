package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A server without data of the NATS cluster starts with its routes, and with JetStream off. When it turns JetStream on,
// nats-server takes the number of its routes or of the connected servers, whichever is larger, for the size of a new
// cluster, and wants the votes of all. So the server waits until it knows that it will not found a rival of an existing
// cluster.

const (
	absentTimeout = 3 * time.Second  // how long a new cluster waits for a member whose server does not connect
	aloneTimeout  = 10 * time.Second // the same, before a server that finds too few others runs standalone
	formTimeout   = 30 * time.Second // the same, if an absent member may have data; also the wait for the first leader
)

// The reasons why a server that could not found or join the NATS cluster must restart.
var (
	errTooFew   = errors.New("too few members have an embedded server that can join")
	errAbsent   = errors.New("some members are absent, and the others begin without them")
	errNoLeader = errors.New("the embedded servers have elected no leader")
)

// outlook holds what a server knows when it decides whether to turn JetStream on.
type outlook struct {
	members, connected int  // both include this one
	joined             bool // a connected server has data of the NATS cluster
	silent             bool // a connected server does not answer
	tree               *record
	generation, zxid   int64         // of this server
	needsOthers        bool          // the settings forbid a standalone server, or only other members have a stream
	waited             time.Duration // while the Grove server has served
}

// verdict is what a server does next.
type verdict int

const (
	wait verdict = iota
	follow
	found
	abandon
	stayAlone
)

func (o outlook) decide() verdict {
	switch {
	case o.joined:
		return follow
	case o.connected == o.members:
		return found
	case o.waited < absentTimeout:
		return wait
	case o.silent:
		return follow
	case o.tree == nil:
		return wait
	case o.connected > o.members/2 && o.tree.foundedAt <= o.generation: // no server has data of this generation
		return found
	case o.connected > o.members/2 && o.waited >= abandonTimeout:
		return abandon
	case o.needsOthers:
		return wait
	case !o.tree.founded && o.waited >= aloneTimeout, o.connected == 1 && o.waited >= formTimeout:
		return stayAlone
	}
	return wait
}

// founding takes a server that has routes and no data into the NATS cluster. One goroutine uses it.
type founding struct {
	*Member
	cluster *Cluster
	ready   readiness
	absent  absence
	follows bool      // the NATS cluster exists
	decided time.Time // when this server became ready to turn JetStream on
}

// run returns nil when the server follows a leader, and otherwise the reason for a restart.
func (f *founding) run(ctx context.Context) error {
	defer f.ready.withdraw(ctx)
	if err := f.retry(ctx, func() error { return f.awaitTurn(ctx) }); err != nil {
		return err
	}
	if f.follows {
		if err := f.cluster.server.StreamAccounts().OpenAll(f.streamIDs(ctx)); err != nil {
			return err
		}
	}
	if err := f.dirs.setFounding(true); err != nil {
		return err
	}
	// JetStream subscribes to the requests of all servers before it is clustered, and would answer them as a standalone one.
	if err := f.cluster.routes.wakePaused(f.cluster.server.Wake); err != nil {
		return err
	}
	if err := f.cluster.refreshStatistics(); err != nil {
		f.config.Log.Debug("the first stream may wait for the statistics of the embedded NATS servers", "error", err)
	}
	began, voters := time.Now(), f.cluster.connected(f.cluster.others)
	allThere := began
	err := f.retry(ctx, func() error {
		if len(f.cluster.connected(voters)) == len(voters) {
			allThere = time.Now()
		}
		if err := f.generation.check(); err != nil || f.cluster.hasLeader() {
			return err
		}
		all := f.cluster.callRoll(ctx) // which also wakes a member that has missed the earlier calls
		if !all.any(func(p presence) bool { return p.Joined }) && (time.Since(began) >= formTimeout || time.Since(allThere) >= absentTimeout) {
			return restart{errNoLeader}
		}
		return waiting{errNoLeader}
	})
	if err != nil {
		return err
	}
	f.cluster.roll.update(func(p *presence) { p.Joined = true })
	return f.dirs.setFounding(false)
}

// refreshStatistics makes the servers send their statistics now. NATS places a stream only on the servers whose statistics
// show JetStream. A new leader asks the others for theirs, but would wait up to 10 s for its own.
func (c *Cluster) refreshStatistics() error {
	conn, err := c.server.ConnectAsSystem()
	if err != nil {
		return err
	}
	defer conn.Close()
	return errors.Join(conn.Publish("$SYS.REQ.SERVER.PING", nil), conn.FlushTimeout(checkInterval))
}

// awaitTurn returns nil if the server may turn JetStream on now.
func (f *founding) awaitTurn(ctx context.Context) error {
	o, connected, all, err := f.look(ctx)
	if err := cmp.Or(f.generation.check(), err); err != nil {
		return err
	}
	f.follows = o.joined
	switch o.decide() {
	case abandon:
		f.abandon(o.members, o.zxid, all)
		fallthrough
	case wait:
		f.decided = time.Time{}
		return waiting{fmt.Errorf("the embedded servers of only %d of %d members are connected", o.connected, o.members)}
	case stayAlone:
		f.next.alone = true
		return restart{errTooFew}
	case found:
		if len(f.cluster.others) > o.connected {
			f.next.only = connected
			return restart{errAbsent}
		}
	}
	if err := f.cluster.forgetAbsent(&f.absent); err != nil {
		return err
	}
	if len(f.cluster.countedAbsent()) > 0 {
		return waiting{errors.New("the route to another member is closed")}
	}
	// The first election must find all servers running, or the next one comes only after 4 to 9 seconds.
	if f.decided.IsZero() {
		f.decided = time.Now()
		f.cluster.roll.update(func(p *presence) { p.Ready = true })
	}
	late := !o.joined && (o.silent || slices.ContainsFunc(all[1:], func(p presence) bool { return !p.Ready }))
	if late && time.Since(f.decided) < absentTimeout {
		return waiting{errors.New("the other members are not ready")}
	}
	return nil
}

// look gathers the outlook, and tells the activator whether the stream may exist. It asks the tree only if members are
// missing.
func (f *founding) look(ctx context.Context) (o outlook, connected []string, all attendance, err error) {
	status, others, err := f.members(ctx)
	switch {
	case err != nil:
		f.config.Activator.StandIn(status.Zxid == 0 && len(f.config.Founders) > 0) // a new cluster before its first election
		return o, nil, nil, err
	case len(others) == 0:
		return o, nil, nil, restart{errNewMembers}
	}
	connected = f.cluster.connected(others)
	all = f.cluster.roll.call(ctx, connected)
	o = outlook{
		members: len(others) + 1, connected: len(connected) + 1, silent: len(all) <= len(connected),
		joined: all.any(func(p presence) bool { return p.Joined }), waited: f.waited(status), needsOthers: !f.config.Form,
		generation: f.generation.own, zxid: status.Zxid,
	}
	fresh := !o.joined && !o.silent && !all.any(func(p presence) bool { return p.Own })
	if isMigrating(status) {
		o.tree = &record{}
	} else if o.connected < o.members && !o.joined && status.Serving && o.waited >= checkInterval {
		if tree, err := f.ready.announce(ctx, status, all[0].Own); err == nil {
			o.tree, o.needsOthers = &tree, o.needsOthers || len(tree.owners) > 0 && !all[0].Own
			fresh = fresh && !tree.founded && len(tree.owners) == 0
		}
	}
	f.config.Activator.StandIn(fresh)
	return o, connected, all, nil
}
