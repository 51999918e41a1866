package conform

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// resume: a follower whose feed ends begins another one, and misses no change that it wants.
func resume(ctx context.Context, t *trial) error {
	if err := t.follower(ctx); err != nil {
		return err
	}
	return t.followsAgain(ctx, func() error {
		t.witness.Drop()
		return nil
	})
}

// followsAgain does something that ends the program's feed, and sees that it leaves nothing out.
func (t *trial) followsAgain(ctx context.Context, disturb func() error) error {
	if err := t.changeAndAwait(ctx, 200); err != nil {
		return err
	}
	since := len(t.witness.followed(0))
	if err := disturb(); err != nil {
		return err
	}
	err := t.awaitRecovery(ctx, func() bool { return len(t.witness.followed(since)) > 0 })
	if errors.Is(err, errPatience) {
		t.follows = false
		return fmt.Errorf("the program does not follow the changes again within %v", t.recoveryTimeout)
	}
	if err != nil {
		return err
	}
	if first := t.witness.followed(since)[0]; first.skips {
		return fmt.Errorf("the program follows the changes after zxid %#x, but has only those up to %#x: it misses the changes between them", first.from, first.had)
	}
	return t.changeAndAwait(ctx, 10)
}

// changeAndAwait writes some changes, and waits until the program has them.
func (t *trial) changeAndAwait(ctx context.Context, times int) error {
	zxid, err := t.change(ctx, times, 16)
	if err != nil {
		return err
	}
	return t.takes(ctx, zxid)
}

// mostFollows is how often a program may ask for a feed in vain within the time of one check.
const mostFollows = 100

// compaction: a follower whose next changes are no longer kept continues with later ones, perhaps after a snapshot or a
// restart. It does not repeat the same request without end, and does not stop following.
func compaction(ctx context.Context, t *trial) error {
	if err := t.follower(ctx); err != nil {
		return err
	}
	since := len(t.witness.followed(0))
	release := t.witness.Hold()
	t.witness.Drop()
	floor, err := t.change(ctx, 1, 16)
	t.witness.Compact(floor)
	release()
	if err != nil {
		return err
	}
	err = t.awaitRecovery(ctx, func() bool {
		return slices.ContainsFunc(t.witness.followed(since), func(f follow) bool { return f.from >= floor })
	})
	if errors.Is(err, errPatience) {
		t.follows = false
		err = fmt.Errorf("the program neither follows again nor ends within %v after old changes were dropped", t.recoveryTimeout)
	}
	if err == nil {
		err = t.changeAndAwait(ctx, 10)
	}
	if asked := len(t.witness.followed(since)); asked > mostFollows {
		return fmt.Errorf("the program asked for its feed %d times", asked)
	}
	return err
}

const (
	floodChanges = 2000
	floodSize    = 4 << 10
	standStill   = 1500 * time.Millisecond
	longestPause = 4 * time.Second // a server ends a program that answers no health check for 6 seconds
	mostMemory   = 256 << 20
)

// pressure pauses the program while the server writes many changes. The program must then catch up, without using much more
// memory.
func pressure(ctx context.Context, t *trial) error {
	pid, err := t.pid(ctx)
	if err != nil {
		return err
	}
	before := residentSize(pid)
	if err := signalStop(pid); err != nil {
		return none(fmt.Sprintf("the process cannot be paused: %v", err))
	}
	began := time.Now()
	goOn := sync.OnceValue(func() error { return signalGo(pid) })
	defer time.AfterFunc(longestPause, func() { _ = goOn() }).Stop() // a slow machine takes longer to write the changes
	zxid, err := t.change(ctx, floodChanges, floodSize)
	select {
	case <-time.After(standStill - time.Since(began)):
	case <-ctx.Done():
	}
	if going := goOn(); err == nil {
		err = going
	}
	if err == nil {
		err = t.alive()
	}
	if err == nil && t.witness.feeds() > 0 && t.follower(ctx) == nil {
		err = t.takes(ctx, zxid)
	}
	if err != nil {
		return err
	}
	if more := residentSize(pid) - before; more > mostMemory {
		return fmt.Errorf("the program uses %d MiB more memory than before", more>>20)
	}
	return t.visitIfAny(ctx)
}

// visitIfAny plays clients, if there is a way to.
func (t *trial) visitIfAny(ctx context.Context) error {
	if len(t.subject.Client) == 0 && !t.hasTCP() {
		return nil
	}
	return t.visit(ctx, 2)
}
