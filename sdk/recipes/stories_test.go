//go:build slow

package recipes_test

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// stories are what TestEveryRecipeWithEveryFailureAtEveryRequest runs. A title names the types that its story covers.
var stories = map[string]func(*trial){
	"Lock and Hold":         takeTurns(lockIn(recipes.Curator), lockIn(recipes.Curator)),
	"Lock of two layouts":   takeTurns(lockIn(recipes.Curator), lockIn(recipes.Kazoo)),
	"Lock for a function":   lockStory,
	"ReadWriteLock":         takeTurns(asReader, asWriter),
	"Semaphore":             takeTurns(leaseIn(recipes.Curator), leaseIn(recipes.Curator)),
	"Semaphore of kazoo":    takeTurns(leaseIn(recipes.Kazoo), leaseIn(recipes.Kazoo)),
	"Semaphore that is new": newSemaphoreStory,
	"Election":              takeTurns(asLeader, asLeader),
	"Election observed":     electionStory,
	"Group":                 takeTurns(asMember, asMember),
	"Group in one session":  sharedSessionStory,
	"Registry":              registryStory,
	"Barrier":               barrierStory,
	"DoubleBarrier":         doubleBarrierStory,
	"Counter and IDs":       counterStory,
	"Queue filled":          putStory,
	"Queue and Job":         workerStory,
	"Queue with a letter":   deadLetterStory,
	"Publisher":             publisherStory,
	"Settings":              settingsStory,
	"Transactions":          transactionStory,
}

// takeTurns returns a story in which the program holds something between two holds of the other client.
func takeTurns(mine, theirs acquirer) func(*trial) {
	return func(r *trial) {
		first := got(theirs(r.calm, r.other, r.path))(r.T)
		var hold, next *recipes.Hold
		acquired := begin(func() (err error) { hold, err = mine(r.ctx, r.c, r.path); return err })
		r.require(len(acquired) == 0 || r.ctx.Err() != nil, "the program does not wait")
		r.must(first.Release(r.calm))
		if !r.ok(<-acquired) {
			return
		}
		followed := begin(func() (err error) { next, err = theirs(r.calm, r.other, r.path); return err })
		fence, err := hold.Fence(r.ctx)
		if r.ok(err) {
			got(r.other.Multi(r.calm, fence...))(r.T)
		}
		r.require(len(followed) == 0, "the other client does not wait")
		r.ok(hold.Release(r.ctx))
		r.require(hold.Context().Err() != nil, "the context outlives the hold")
		r.must(<-followed)
		r.require(first.Token() < hold.Token() && hold.Token() < next.Token(), "the tokens do not grow")
		r.must(hold.Release(r.calm))
		r.require(r.read(next.Node()) != absent, "the release has deleted the next holder's node")
		r.must(next.Release(r.calm))
	}
}

func lockStory(r *trial) {
	lock := recipes.Lock{Client: r.c, Path: r.path}
	r.ok(lock.Do(r.ctx, func(_ context.Context, token int64) error {
		all, err := lock.Contenders(r.ctx)
		r.require(!r.ok(err) || len(all) == 1 && all[0].Token == token, "contenders: %v", all)
		_, err = lock.Try(r.ctx)
		r.require(errors.Is(err, recipes.ErrTaken) || !r.ok(err), "Try gets a lock that is held")
		return nil
	}))
}

func newSemaphoreStory(r *trial) {
	hold, err := (&recipes.Semaphore{Client: r.c, Path: r.path, Limit: 1, Layout: recipes.Kazoo}).Try(r.ctx)
	if r.ok(err) {
		r.ok(hold.Release(r.ctx))
	}
}

// sees follows a sequence until it yields what is wanted, or an error that the failure explains.
func sees[T any](r *trial, sequence iter.Seq2[T, error], wanted func(T) bool) {
	for value, err := range sequence {
		if !r.ok(err) || wanted(value) {
			return
		}
	}
	r.Fatal("the sequence ends without an error")
}

func electionStory(r *trial) {
	election := recipes.Election{Client: r.c, Path: r.path}
	r.ok(election.Lead(r.ctx, func(_ context.Context, token int64) error {
		leader, _, err := election.Leader(r.ctx)
		r.require(!r.ok(err) || leader.Token == token, "the leader is %v", leader)
		sees(r, election.Leaders(r.ctx), func(c recipes.Contender) bool { return c.Token == token })
		return nil
	}))
}

// sharedSessionStory has three goroutines of one program want the same name.
func sharedSessionStory(r *trial) {
	group := recipes.Group{Client: r.c, Path: r.path}
	first, err := group.Join(r.ctx, "one", nil)
	if r.ok(err) {
		_, err := group.Join(r.ctx, "one", nil)
		r.require(errors.Is(err, sdk.CodeNodeExists) || !r.ok(err), "two holds have the name")
		r.require(r.read(first.Node()) != absent, "a failed Join has deleted the member")
		r.ok(first.Release(r.ctx))
	}
	last := got(group.Join(r.calm, "one", nil))(r.T)
	if first != nil {
		r.must(first.Release(r.calm))
	}
	wait(moment)
	members := got(group.Members(r.calm))(r.T)
	r.require(len(members) == 1 && members[0].Token == last.Token(), "members: %v", members)
	r.ok(last.Release(r.ctx))
}

func registryStory(r *trial) {
	registry := recipes.Registry{Client: r.c, Path: r.path}
	ctx, stop := context.WithCancel(r.ctx)
	defer stop()
	announced := begin(func() error { return registry.Announce(ctx, recipes.Instance{Service: "web", ID: "1"}) })
	sees(r, registry.Follow(r.ctx, "web"), func(all []recipes.Instance) bool { return len(all) == 1 })
	_, err := registry.Instances(r.ctx, "web")
	r.ok(err)
	_, err = registry.Services(r.ctx)
	r.ok(err)
	wait(moment)
	r.require(r.read(r.path+"/web/1") != absent || r.ctx.Err() != nil, "the instance is not shown")
	stop()
	r.must(<-announced)
}

func barrierStory(r *trial) {
	mine, theirs := recipes.Barrier{Client: r.c, Path: r.path}, recipes.Barrier{Client: r.other, Path: r.path}
	r.corrected(r.path, func() error { return mine.Set(r.ctx) }, func() error { return theirs.Lift(r.calm) })
	r.must(theirs.Set(r.calm))
	r.corrected(r.path, func() error { return mine.Lift(r.ctx) }, func() error { return theirs.Set(r.calm) })
	passed := begin(func() error { return mine.Wait(r.ctx) })
	r.require(len(passed) == 0 || r.ctx.Err() != nil, "the program does not wait")
	r.must(theirs.Lift(r.calm))
	r.ok(<-passed)
}

func doubleBarrierStory(r *trial) {
	pass := func(ctx context.Context, c *client.Client) error {
		barrier := recipes.DoubleBarrier{Client: c, Path: r.path, Count: 2}
		hold, err := barrier.Enter(ctx)
		if err != nil {
			return err
		}
		return barrier.Leave(ctx, hold)
	}
	passed := begin(func() error { return pass(r.ctx, r.other) })
	r.require(len(passed) == 0, "the first member does not wait")
	mine, theirs := r.ok(pass(r.ctx, r.c)), r.ok(<-passed)
	r.require(!mine || !theirs || r.read(r.path+"/ready") == absent, "the barrier stays open")
}

func counterStory(r *trial) {
	mine, theirs := recipes.Counter{Client: r.c, Path: r.path}, recipes.Counter{Client: r.other, Path: r.path}
	add := func() error { _, err := mine.Add(r.ctx, 1); return err }
	r.corrected(r.path, add, func() error { return r.other.Delete(r.calm, r.path, sdk.AnyVersion) })
	got(theirs.Add(r.calm, 5))(r.T)
	r.corrected(r.path, add, func() error { _, err := theirs.Add(r.calm, -1); return err })
	id, err := (&recipes.IDs{Counter: mine, Block: 1}).Next(r.ctx)
	r.require(!r.ok(err) || id > 5 && id == got(mine.Get(r.calm))(r.T), "the ID is %d", id)
}

func putStory(r *trial) {
	_, err := (&recipes.Queue{Client: r.c, Path: r.path}).Put(r.ctx, nil)
	wait(moment)
	entries, _, _ := r.other.Children(r.calm, r.path+"/entries") // the folder may be missing
	r.wrote(err, len(entries))
}

func workerStory(r *trial) {
	mine, theirs := recipes.Queue{Client: r.c, Path: r.path, Lease: time.Hour}, recipes.Queue{Client: r.other, Path: r.path}
	name := got(theirs.PutPriority(r.calm, nil, 1))(r.T)
	for try := 1; try <= 2; try++ {
		job, err := mine.Take(r.ctx)
		if !r.ok(err) {
			return
		}
		r.require(job.Tries == try, "try %d counts as %d", try, job.Tries)
		if try == 1 {
			r.ok(job.Release(r.ctx))
			continue
		}
		r.ok(r.c.Sync(r.ctx, "/")) // the work
		err = job.Done(r.ctx)
		r.ok(err)
		wait(moment)
		if r.read(r.path+"/entries/"+name) == absent {
			r.wrote(err, 1)
			return
		}
		r.wrote(err, 0)
		r.must(got(theirs.Take(r.calm))(r.T).Done(r.calm))
	}
}

func deadLetterStory(r *trial) {
	mine, theirs := recipes.Queue{Client: r.c, Path: r.path, Attempts: 1}, recipes.Queue{Client: r.other, Path: r.path}
	bad := got(theirs.Put(r.calm, []byte("bad")))(r.T)
	good := got(theirs.Put(r.calm, []byte("good")))(r.T)
	r.must(got(theirs.Take(r.calm))(r.T).Release(r.calm))
	job, err := mine.Take(r.ctx)
	if !r.ok(err) {
		return
	}
	defer func() { r.ok(job.Release(r.ctx)) }()
	letters := got(mine.DeadLetters(r.calm))(r.T)
	r.require(job.Name == good && len(letters) == 1 && letters[0].Name == bad, "took %s, and buried %v", job.Name, letters)
	r.corrected(r.path+"/entries/"+bad, func() error { return mine.Revive(r.ctx, letters[0]) },
		func() error { return got(theirs.Take(r.calm))(r.T).Done(r.calm) })
}

func publisherStory(r *trial) {
	mine, theirs := recipes.Publisher{Client: r.c, Path: r.path}, recipes.Publisher{Client: r.other, Path: r.path}
	value, next := r.path+"/rate", r.path+"/rate/next"
	stage := func() error { return theirs.Stage(r.calm, "rate", 4, 50) }
	for range 2 { // creates the node, then sets it
		r.corrected(value, func() error { return mine.Set(r.ctx, "rate", 1) }, func() error { return theirs.Set(r.calm, "rate", 2) })
	}
	r.corrected(next, func() error { return mine.Stage(r.ctx, "rate", 3, 50) }, func() error { return theirs.Withdraw(r.calm, "rate") })
	r.must(stage())
	r.corrected(next, func() error { return mine.Withdraw(r.ctx, "rate") }, stage)
	r.corrected(next, func() error { return mine.Promote(r.ctx, "rate") }, stage)
}

func settingsStory(r *trial) {
	publisher := recipes.Publisher{Client: r.other, Path: r.path}
	settings := got(recipes.OpenSettings("", "host"))(r.T)
	rate := recipes.NewSetting(settings, "rate", 1, nil)
	ctx, stop := context.WithCancel(r.ctx)
	defer stop()
	followed := begin(func() error { return settings.Follow(ctx, r.c, r.path) })
	becomes := func(want int, err error) {
		r.must(err)
		for rate.Get() != want && ctx.Err() == nil {
			wait(moment)
		}
		r.require(r.calm.Err() == nil, "the rate stays %d, want %d", rate.Get(), want)
	}
	becomes(2, publisher.Stage(r.calm, "rate", 2, 100))
	becomes(1, publisher.Withdraw(r.calm, "rate"))
	becomes(3, publisher.Set(r.calm, "rate", 3))
	stop()
	err := <-followed
	r.require(errors.Is(err, context.Canceled), "Follow returns %v", err)
}

func transactionStory(r *trial) {
	mine, theirs := recipes.Transactions{Client: r.c, Path: r.path}, recipes.Transactions{Client: r.other, Path: r.path}
	r.must(theirs.Begin(r.calm, "voted", nil, "a"))
	r.must(theirs.Begin(r.calm, "aborted", nil, "b"))
	r.corrected(r.path+"/begun", func() error { return mine.Begin(r.ctx, "begun", nil, "b") }, func() error {
		got(theirs.Vote(r.calm, "begun", "b", true))(r.T)
		return theirs.Done(r.calm, "begun", "b")
	})
	sees(r, mine.Follow(r.ctx, "a"), func(all []recipes.Transaction) bool { return len(all) == 1 })
	outcome, err := mine.Abort(r.ctx, "aborted")
	r.require(r.ok(err) == (outcome == recipes.Aborted), "Abort returns %q, %v", outcome, err)
	outcome, err = mine.Vote(r.ctx, "voted", "a", true)
	r.require(r.ok(err) == (outcome == recipes.Committed), "Vote returns %q, %v", outcome, err)
	r.corrected(r.path+"/voted", func() error { return mine.Done(r.ctx, "voted", "a") }, func() error {
		r.must(theirs.Begin(r.calm, "voted", nil, "a"))
		_, err := theirs.Abort(r.calm, "voted")
		return err
	})
}
