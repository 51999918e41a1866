package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/etcd/internal/copytarget"
)

// quickRound is the time within which the copy must catch up once, before it fences etcd.
const quickRound = 250 * time.Millisecond

// endWithFence does all that it can while etcd serves. Then it fences etcd, and copies the rest. If that fails, it lifts
// the fence.
func (c *Copy) endWithFence(ctx context.Context, f *follower, result *Result) error {
	if err := c.prepare(ctx, f); err != nil {
		return err
	}
	fence := fence{c.from}
	c.fenced = time.Now()
	if c.Users {
		c.users.fenced = true
	}
	err := fence.raise(ctx)
	if err == nil {
		err = c.complete(ctx, f, result)
	}
	if err != nil {
		return fence.lift(ctx, err)
	}
	result.Fenced = true
	return nil
}

// prepare brings the users and the leases up to date, and then follows until Grove is close behind etcd.
func (c *Copy) prepare(ctx context.Context, f *follower) error {
	if err := c.updateUsers(ctx); err != nil {
		return err
	}
	if err := c.target.record(ctx, false); err != nil {
		return err
	}
	for allowed := quickRound; ; allowed += quickRound / 10 { // a distant store needs longer
		if err := c.leases.follow(ctx, c.target.revision); err != nil {
			return err
		}
		began := time.Now()
		if err := f.catchUp(ctx); err != nil || time.Since(began) < allowed {
			return err
		}
	}
}

// complete copies what etcd has taken before the fence.
func (c *Copy) complete(ctx context.Context, f *follower, result *Result) error {
	if err := f.catchUp(ctx); err != nil {
		return err
	}
	if err := c.leases.follow(ctx, c.target.revision); err != nil {
		return err
	}
	if err := c.finishUsers(ctx, result); err != nil {
		return err
	}
	return c.target.record(ctx, true)
}

// finishUsers enables the logins, and copies the last changes of users. It must follow the last key, because the copy may be
// etcd's root at Grove from then on, which cannot set revisions.
func (c *Copy) finishUsers(ctx context.Context, result *Result) error {
	if !c.Users {
		return nil
	}
	if err := c.users.finish(ctx, result); err != nil { // as before the fence, behind which a stranger may disable them
		return err
	}
	if err := c.updateUsers(ctx); err != nil {
		return err
	}
	return c.users.finish(ctx, result)
}

func (c *Copy) updateUsers(ctx context.Context) error {
	if !c.Users {
		return nil
	}
	if err := c.users.copy(ctx); err != nil {
		return err
	}
	if err := c.users.check(); err != nil {
		return fmt.Errorf("the copy has the keys, but %w; add the users to Grove yourself, and pass --keys-only", err)
	}
	return nil
}

func (c *Copy) newRelay() *relay {
	r := &relay{
		from: c.from, note: c.target.note, handover: newHandover(c.leases, switchGrace), progress: c.progress,
		stop: c.Stop, members: c.members, users: c.logins, auth: c.auth,
	}
	if c.users != nil {
		r.users = c.users.copied
	}
	if c.KeepLeases {
		r.mirror = &mirror{from: c.from, to: c.target.side, handover: r.handover, progress: c.progress}
		r.handover.repeat = r.mirror.repeat
	}
	if c.KeepLeases && c.Detach != nil {
		r.successor = &successor{detach: c.Detach, mirror: r.mirror, progress: c.progress}
	}
	return r
}

// switchOver sends the clients to Grove, and stays until the relay ends.
func (c *Copy) switchOver(ctx context.Context, result *Result) error {
	r := c.newRelay()
	if r.mirror != nil { // the switch may take longer than a lease lasts
		r.mirror.start(ctx, c.leases.ids())
	}
	switchFailure := c.switchClients(ctx, result.Revision)
	result.Leases = len(c.leases.ids())
	var counting sync.WaitGroup
	var difference error
	counting.Go(func() { result.Keys, difference = c.countKeys(ctx) })
	err := r.run(ctx, c.leases.ids())
	if counting.Wait(); isGone(difference) {
		difference = nil
	}
	if err == nil {
		_, err = c.target.header(ctx) // the clients depend on Grove now
	}
	result.Fenced = !r.lifted
	if err != nil && switchFailure != nil {
		return fmt.Errorf("%w, and %w", switchFailure, err)
	}
	return cmp.Or(err, difference, switchFailure)
}

// releaseWithoutEtcd ends the hold of the leases if etcd has stopped behind the fence of a run that has died. It gets the
// error with which this run has failed to begin, and returns it.
func (c *Copy) releaseWithoutEtcd(ctx context.Context, failure error) error {
	if !c.Fence || !isGone(failure) {
		return failure
	}
	note, err := c.target.exchange(ctx, copytarget.NoteRequest{})
	if err != nil || !note.Fenced {
		return failure
	}
	err = c.leases.findHeld(ctx, nil)
	if err == nil {
		err = newHandover(c.leases, switchGrace).pass(ctx, c.leases.ids(), false)
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("%w; an earlier run has fenced etcd at revision %d, and Grove no longer holds its leases: "+
		"unless the fence was lifted since, see that all of etcd is stopped", failure, note.UpTo)
}

func (c *Copy) switchClients(ctx context.Context, revision int64) (err error) {
	c.progress.say(fmt.Sprintf("etcd is fenced, and Grove has its last revision, %d; %s", revision, liftFence))
	if c.Switch != nil {
		err = c.Switch(ctx)
	}
	switch {
	case err != nil:
		err = fmt.Errorf("the switch has failed: %w", err)
		c.progress.say(err.Error() + "; send the clients to Grove yourself, or lift the fence")
	case c.Switch == nil:
		c.progress.say("send the clients to Grove now")
	case c.fenced.IsZero():
		c.progress.say("switched")
	default:
		c.progress.say(fmt.Sprintf("switched %v after the fence", time.Since(c.fenced).Round(time.Millisecond)))
	}
	return err
}

// Keep passes on renewals in both directions for a move that another run has switched. It calls ready when it has begun. It
// never raises the fence.
func (c *Copy) Keep(ctx context.Context, ready func()) (err error) {
	c.wire()
	c.KeepLeases = true
	if _, err := c.target.header(ctx); err != nil { // this logs in
		return err
	}
	if c.target.note, err = c.target.exchange(ctx, copytarget.NoteRequest{}); err != nil {
		return err
	}
	if !c.target.note.Fenced {
		return errors.New("no copy to this Grove has fenced etcd")
	}
	if err := c.members.list(ctx, c.from); err != nil {
		return err
	}
	if err := c.leases.adopt(ctx); err != nil {
		return err
	}
	err = each(ctx, c.leases.ids(), func(ctx context.Context, id int64) error {
		theirs, err := c.from.timeToLive(ctx, id)
		if theirs.GetTTL() < 0 { // a second handover would delay its end in Grove
			c.leases.forget(id)
		}
		return err
	})
	if err != nil {
		return err
	}
	r := c.newRelay()
	if err := r.check(ctx); err != nil {
		return err
	}
	r.mirror.start(ctx, c.leases.ids())
	ready()
	return r.run(ctx, c.leases.ids())
}
