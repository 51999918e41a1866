package filesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/render"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	firstPause, longestPause = time.Second, 30 * time.Second // the pause after a failure doubles between these
	checkInterval            = time.Minute                   // how often Run compares all files, to undo local changes
)

// Sync copies a subtree to local files.
type Sync struct {
	Root     string           // path of the subtree
	Into     string           // the directory, or the file if there is a template
	Template *render.Template // optional
	Command  Program          // optional; runs after the files have changed
	Check    Program          // optional; runs before Command, and undoes the change if it fails
	Pause    time.Duration    // how long Run gathers changes after each run of Command
	Modes    Modes

	AllowIncomplete bool // leave out what the login may not read or no file can hold, instead of refusing the whole change

	// Follow calls use with each update of the subtree, like mirror.Keep, and returns the error of use.
	Follow func(ctx context.Context, use func(Update) error) error

	Warn    func(message string)
	Written func(Report) // called after the first write, after each change, and after a recovery
	Result  func(Result) // optional; called in the goroutine of Run or Once, whenever the result differs from the last
}

// Report counts the files and directories that a write has changed.
type Report struct {
	Written int `json:"written"`
	Removed int `json:"removed"`
}

// Once writes the files one time, and runs the command if it is due. It returns nil only if all of that succeeded.
func (s *Sync) Once(ctx context.Context) error {
	w, err := newWriter(s)
	if err != nil {
		return err
	}
	defer w.close()
	var report Report
	var failed error
	received := false
	err = s.Follow(ctx, func(u Update) error { // u.Hidden needs the session
		received = true
		w.apply(u)
		report, failed = w.write(ctx)
		return errors.New("one update is enough")
	})
	if !received {
		return err
	}
	if failed == nil {
		s.Written(report)
	}
	if failed == nil || w.rejected.err != nil { // after a rejection, the command may be due for the last good files
		failed = cmp.Or(failed, w.runCommand(ctx))
	}
	return w.conclude(ctx, failed)
}

// Run keeps the files up to date until Follow returns, which it must do when ctx ends. Run retries after failures.
func (s *Sync) Run(ctx context.Context) error {
	w, err := newWriter(s)
	if err != nil {
		return err
	}
	defer w.close()
	var following sync.WaitGroup
	defer following.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	b := backlog{added: make(chan struct{}, 1)}
	following.Go(func() { stop(s.Follow(ctx, func(u Update) error { b.add(u); return nil })) })

	l := loop{writer: w}
	for check := time.Tick(checkInterval); ; {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-b.added:
		case <-check:
			w.checkAll = true
		case <-l.writeRetry.timer:
		case <-l.commandRetry.timer:
			l.commandRetry.timer = nil
		}
		w.apply(b.take())
		if w.tree != nil && ctx.Err() == nil {
			l.tryWrite(ctx)
			ran := l.tryCommand(ctx)
			_ = w.conclude(ctx, cmp.Or(l.writeErr, l.commandErr)) // the log has these errors already
			if ran {
				sleep.For(ctx, s.Pause)
			}
		}
	}
}

// loop reports the results of a writer, and schedules retries.
type loop struct {
	*writer
	writeRetry, commandRetry backoff
	current                  bool  // the last write succeeded
	writeErr, commandErr     error // of the last attempts
}

func (l *loop) tryWrite(ctx context.Context) {
	lastRecheck := l.rejected.until
	report, err := l.write(ctx)
	if err != nil {
		l.writeRetry.fail()
		next, repeated := "retrying", err.Error() == fmt.Sprint(l.writeErr)
		if errors.Is(err, l.rejected.err) {
			l.writeRetry.timer = time.After(time.Until(l.rejected.until))
			next, repeated = fmt.Sprint("checking again in ", l.rejected.pause), l.rejected.until.Equal(lastRecheck)
		}
		if !repeated && ctx.Err() == nil {
			l.Warn(fmt.Sprintf("%v; %s", err, next))
		}
		l.current, l.writeErr = false, err
		return
	}
	changed := report != Report{}
	if changed || !l.current {
		l.Written(report)
	}
	if changed {
		l.commandRetry = backoff{} // the new files may be the fix
	}
	l.current, l.writeErr, l.writeRetry = true, nil, backoff{}
}

func (l *loop) tryCommand(ctx context.Context) (ran bool) {
	if l.commandRetry.timer != nil || !l.commandDue() || ctx.Err() != nil {
		return false
	}
	if l.commandErr = l.runCommand(ctx); l.commandErr != nil && ctx.Err() == nil {
		l.commandRetry.fail()
		l.Warn(fmt.Sprintf("%v; running the command again in %v", l.commandErr, max(l.commandRetry.pause, l.Pause)))
	}
	return true
}

// backoff schedules the next attempt. The zero value schedules nothing.
type backoff struct {
	pause time.Duration
	timer <-chan time.Time
}

func (b *backoff) fail() {
	b.pause = min(max(2*b.pause, firstPause), longestPause)
	b.timer = time.After(b.pause)
}
