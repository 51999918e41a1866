//go:build slow

package subscribers

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/nats-io/nats.go/jetstream"
)

// programs has the command of each library.
var programs = map[string][]string{"go": {os.Args[0], goArgument}}

func init() {
	flag.Func("program", "add the `LIBRARY=COMMAND` of another program", func(text string) error {
		library, command, _ := strings.Cut(text, "=")
		programs[library] = strings.Fields(command)
		return nil
	})
}

// subscriber is what one subscriber has got. A durable one keeps that when its program starts again.
type subscriber struct {
	ready   bool
	next    int64 // it has all events before this one that it is owed
	got     map[int64]bool
	settled int64 // it has acknowledged all events before this one
	repeats int
	losses  int // of its connection
	pauses  pauseMeter
}

// audience runs the programs, and judges what they print.
type audience struct {
	cluster *cluster
	writer  *writer
	ackWait int // in seconds
	stop    func()

	mu          sync.Mutex // guards the subscribers
	subscribers map[string]*subscriber
}

func isPlain(name string) bool   { return strings.HasSuffix(name, "plain") }
func isDurable(name string) bool { return strings.Contains(name, "durable") }

// beginsLate reports whether a subscriber is owed only the events that follow its start.
func beginsLate(name string) bool {
	return isPlain(name) || strings.HasSuffix(name, "-new") || strings.HasSuffix(name, "-last")
}

// start starts the programs, and waits until all subscribers have begun.
func (a *audience) start() {
	t := a.cluster.t
	t.Helper()
	var running sync.WaitGroup
	var commands []*exec.Cmd
	stopping := make(chan struct{})
	a.stop = sync.OnceFunc(func() {
		close(stopping)
		for _, command := range commands {
			_ = command.Process.Signal(syscall.SIGTERM) // it may have failed
		}
		running.Wait()
	})
	t.Cleanup(a.stop)
	for library, words := range programs {
		names, servers := []string{"plain", "ordered"}, "nats-server"
		if library == "java" {
			names = nil
		}
		if a.cluster.grove != "" {
			names = append(names, "durable-library")
			servers = "grove"
		}
		if library == "go" {
			names = slices.AppendSeq(names, maps.Keys(durables))
		}
		if len(names) == 0 {
			continue
		}
		a.expect(library, names)
		command := exec.Command(words[0], words[1:]...)
		command.Args = append(command.Args, strings.Join(a.cluster.addresses(natsOf), ","), strconv.Itoa(a.ackWait), servers)
		var complaints strings.Builder
		command.Stderr = &complaints
		out, err := command.StdoutPipe()
		must(t, err)
		must(t, command.Start())
		commands = append(commands, command)
		running.Go(func() {
			for lines := bufio.NewScanner(out); lines.Scan(); {
				name, what, _ := strings.Cut(lines.Text(), " ")
				a.hear(library+"-"+name, what)
			}
			err := command.Wait()
			select {
			case <-stopping:
			default:
				t.Errorf("the program for %s has ended: %v\n%s", library, err, &complaints)
			}
		})
	}
	until(t, func() error {
		return a.each(func(name string, s *subscriber) error {
			if !s.ready {
				return fmt.Errorf("%s has not begun", name)
			}
			return nil
		})
	})
}

// expect prepares for the subscribers of a program that starts.
func (a *audience) expect(library string, names []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range names {
		if name = library + "-" + name; a.subscribers[name] == nil || !isDurable(name) {
			a.subscribers[name] = &subscriber{got: map[int64]bool{}}
			if beginsLate(name) {
				a.subscribers[name].next = -1
			}
		}
		a.subscribers[name].ready = false
	}
}

// hear takes a line of a subscriber.
func (a *audience) hear(name, what string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.subscribers[name]
	event, err := strconv.ParseInt(what, 10, 64)
	switch {
	case s != nil && what == "gap" && len(s.got) == 0: // every subscription begins with a gap
	case s == nil || err != nil && what != "ready" && what != "lost":
		a.cluster.t.Errorf("a program has printed %q", name+" "+what)
	case what == "lost":
		s.losses++
	case what == "ready":
		if s.ready = true; s.next < 0 {
			s.next = a.writer.written.Load() + 1 // one may be on its way
		}
	case s.next < 0: // before it has said that it is ready
	case event < s.settled:
		a.cluster.t.Errorf("%s gets event %d again, although it had acknowledged all before %d", name, event, s.settled)
	case !isDurable(name) && !isPlain(name) && event != s.next:
		a.cluster.t.Errorf("%s gets event %d in the place of %d", name, event, s.next)
	case s.got[event]:
		s.repeats++
	default:
		for s.got[event] = true; s.got[s.next]; s.next++ {
			s.pauses.progress()
		}
	}
}

// each calls a function for all subscribers in the order of their names, and returns its errors.
func (a *audience) each(do func(name string, s *subscriber) error) (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(a.subscribers)) {
		err = errors.Join(err, do(name, a.subscribers[name]))
	}
	return err
}

// missing names the subscribers that lack an event before want.
func (a *audience) missing(want int64, plainToo bool) error {
	return a.each(func(name string, s *subscriber) error {
		if s.next < want && (plainToo || !isPlain(name)) {
			return fmt.Errorf("%s misses event %d of %d", name, s.next, want)
		}
		return nil
	})
}

// awaitEvents waits until the ordered and durable subscribers, and if asked the plain ones, have all events that exist now.
func (a *audience) awaitEvents(plainToo bool) {
	a.cluster.t.Helper()
	want := a.writer.written.Load()
	for missing, before := error(nil), ""; ; before = missing.Error() { // only a wait without any progress is too long
		until(a.cluster.t, func() error {
			missing = a.missing(want, plainToo)
			if missing != nil && missing.Error() == before {
				return missing
			}
			return nil
		})
		if missing == nil {
			return
		}
	}
}

// settle waits until the durable consumers have acknowledged all events, and stops the programs. The subscriptions of
// Grove's libraries acknowledge their events when they stop. The writer must rest.
func (a *audience) settle() {
	a.cluster.t.Helper()
	a.awaitEvents(false)
	until(a.cluster.t, func() error {
		return a.cluster.ask(func(_ *jetstream.StreamInfo, durables []*jetstream.ConsumerInfo) error {
			for _, info := range durables {
				if info.NumAckPending > 0 || info.NumPending > 0 {
					return fmt.Errorf("%s has not acknowledged all events", info.Name)
				}
			}
			return nil
		})
	})
	a.stop()
	_ = a.each(func(name string, s *subscriber) error {
		if isDurable(name) {
			s.settled = a.writer.written.Load()
		}
		return nil
	})
}
