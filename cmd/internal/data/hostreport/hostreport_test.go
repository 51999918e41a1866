package hostreport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const (
	applyTime = time.Second // that a host needs for an update
	waitLimit = time.Minute
)

// story has a server with the nodes /app/a and /app/db/pool, and a pipeline. Hosts report to /hosts.
type story struct {
	*testing.T
	server   *clienttest.Server
	pipeline *client.Client
}

func play(t *testing.T, tell func(s story)) {
	simtest.Run(t, func(t *testing.T) {
		s := story{T: t, server: clienttest.Start(t)}
		s.pipeline = s.dial("pipeline")
		s.put("/app/a", "good")
		s.put("/app/db/pool", "good")
		tell(s)
	})
}

func (s story) dial(machine string) *client.Client {
	c, err := client.Dial(s.Context(), s.server.Config(machine))
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { c.Close() })
	return c
}

func (s story) do(op sdk.Op) {
	if _, err := s.pipeline.Do(s.Context(), op); err != nil {
		s.Error(err)
	}
}

func (s story) put(path, data string) { s.do(sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data)}) }
func (s story) remove(path string)    { s.do(sdk.Op{Kind: sdk.OpDeleteTree, Path: path}) }

// host starts a watcher on a machine, and waits for its first report. It refuses a subtree in which a node's data is "bad",
// or the name of its machine.
func (s story) host(machine, name, path string) {
	c := s.dial(machine)
	r := NewReporter("/hosts", name, path, "/etc/app", func(string) {})
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	ctx, cancel := context.WithCancel(s.Context())
	running.Go(func() { r.Serve(ctx, c) })
	running.Go(func() {
		defer cancel()
		data := map[string]string{}
		_ = (&mirror.Sessions{Versions: true}).Source(c)(ctx, path, func(u mirror.Update) (err error) {
			r.Received(u)
			for _, change := range u.Changes {
				data[change.Path] = string(change.Data)
			}
			for _, text := range data {
				if text == "bad" || text == machine {
					err = errors.New("the check failed")
				}
			}
			time.Sleep(applyTime)
			r.Finished(u.Version, err, "")
			return nil
		})
	})
	time.Sleep(2 * applyTime)
}

// change makes a change of /app, waits for the hosts, and checks their states. It returns the length of the wait.
func (s story) change(write func(), want string) time.Duration {
	s.Helper()
	var got []string
	w := Wait{Client: s.pipeline, Group: "/hosts", Root: "/app", Progress: func([]Host) {}}
	w.Ignored = func(member string, _ *Record) { got = append(got, strings.Split(member, "@")[0]+":ignored") }
	if err := w.Begin(s.Context()); err != nil {
		s.Fatal(err)
	}
	write()
	began := time.Now()
	ctx, cancel := context.WithTimeout(s.Context(), waitLimit)
	defer cancel()
	hosts, err := w.Run(ctx, s.pipeline.LastZxid())
	for _, h := range hosts {
		got = append(got, h.Name+":"+string(h.State))
	}
	if err != nil {
		got = append(got, err.Error())
	}
	if strings.Join(got, " ") != want {
		s.Errorf("got %q, want %q", got, want)
	}
	return time.Since(began)
}

func (s story) takes(want, got time.Duration) {
	s.Helper()
	if (got - want).Abs() > applyTime/5 {
		s.Errorf("the wait took %v, want %v", got, want)
	}
}

func nothing() {}

func TestWaitEndsWhenTheHostsHaveTheChange(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "one", "/app")
		s.host("m2", "two", "/app")
		const want = "one:current two:current"
		s.takes(applyTime, s.change(func() { s.put("/app/db/pool", "new") }, want))
		s.takes(applyTime, s.change(func() { s.remove("/app/db/pool") }, want))
		s.put("/elsewhere", "new")
		s.takes(0, s.change(nothing, want))
		s.put("/app/a", "of an import that has not waited")
		s.takes(applyTime, s.change(nothing, want))
	})
}

func TestRefusalStaysUntilTheFixIsApplied(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "one", "/app")
		s.host("m2", "two", "/app")
		s.change(func() { s.put("/app/a", "m2") }, "one:current two:failing")
		s.takes(0, s.change(nothing, "one:current two:failing"))
		s.takes(applyTime, s.change(func() { s.put("/app/a", "fixed") }, "one:current two:current"))
	})
}

func TestOnlyTheEndOfASplitChangeCounts(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "one", "/app")
		s.change(func() {
			s.put("/app/a", "bad")
			time.Sleep(applyTime / 2)
			s.put("/app/a", "whole")
		}, "one:current")
	})
}

func TestLaterChangeOvertakes(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "one", "/app")
		other := story{s.T, s.server, s.dial("other")}
		s.change(func() { // the host has applied this change before it refuses the next
			s.put("/app/a", "first")
			time.Sleep(2 * applyTime)
			other.put("/app/a", "bad")
			time.Sleep(2 * applyTime)
		}, "one:current")
		s.change(func() { // the host never sees this change alone
			other.put("/app/db/pool", "keeps the host busy")
			time.Sleep(applyTime / 2)
			s.put("/app/a", "m1")
			other.put("/app/a", "fixed")
		}, "one:current")
	})
}

func TestHostsOfOtherPaths(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "db", "/app/db")
		s.host("m2", "far", "/apple")
		s.put("/hosts/note", "no record")
		const want = "note:ignored far:ignored db:current"
		s.takes(0, s.change(func() { s.put("/app/a", "bad") }, want))
		s.takes(applyTime, s.change(func() { s.put("/app/db/pool", "new") }, want))
		s.takes(applyTime, s.change(func() { s.remove("/app/db") }, want))
		s.takes(0, s.change(func() { s.put("/app/b", "new") }, want))
		s.takes(applyTime, s.change(func() { s.put("/app/db/pool", "again") }, want))
	})
}

func TestHostThatVanishesIsNoSuccess(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "one", "/app")
		s.host("m2", "two", "/app")
		s.server.Cut("m2")
		s.change(func() { s.put("/app/a", "new") }, "one:current two:gone context deadline exceeded")
	})
}

func TestRestartedHostAnswersForItsOldRegistration(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "one", "/app")
		s.server.Cut("m1")
		s.change(func() {
			s.put("/app/a", "new")
			s.host("m1 again", "one", "/app")
		}, "one:current")
	})
}

func TestHostsWithOneNameAnswerSeparately(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "twin", "/app")
		s.host("m2", "twin", "/app")
		s.change(func() { s.put("/app/a", "m1") }, "twin:failing twin:current")
		s.change(func() { s.put("/app/a", "m2") }, "twin:current twin:failing")
		s.server.Cut("m2") // the older twin is no restart of this host
		s.change(func() { s.put("/app/a", "new") }, "twin:current twin:gone context deadline exceeded")
	})
}

func TestHostRegistersAgainAfterADeletion(t *testing.T) {
	play(t, func(s story) {
		s.host("m1", "one", "/app")
		s.remove("/hosts")
		time.Sleep(time.Second)
		s.change(nothing, "one:current")
	})
}

// After a restore, the versions of the old cluster may be above those of all new changes.
func TestNewSessionForgetsOldVersions(t *testing.T) {
	r := NewReporter("/hosts", "one", "/app", "/etc/app", nil)
	expect := func(applied, failed int64) {
		t.Helper()
		if got := Parse(r.encode()); got.Applied != applied || got.Failed != failed {
			t.Errorf("applied %d and failed %d, want %d and %d", got.Applied, got.Failed, applied, failed)
		}
	}
	r.Received(mirror.Update{Version: 900})
	r.Finished(900, nil, "")
	expect(900, 0)
	r.Reset()
	expect(0, 0)
	r.Received(mirror.Update{Version: 20})
	r.Finished(900, nil, "") // the command was still running
	expect(0, 0)
	r.Finished(20, nil, "")
	expect(20, 0)
	r.Finished(20, errors.New("cannot repair a file"), "")
	expect(0, 20)
}

func TestTextsOfARecordAreBoundedAndPrintable(t *testing.T) {
	long := strings.Repeat("é", 50_000)
	data, _ := json.Marshal(Record{
		Kind: recordKind, Path: "/app", Name: "a\nb\x1b[2J\u202e" + long, Into: long, Error: long, Output: long + "\x07\nend",
	})
	r := Parse(data)
	if got := fmt.Sprint(len(r.Name), len(r.Into), len(r.Error), len(r.Output)); got != "198 1024 1024 2048" {
		t.Errorf("lengths %s", got)
	}
	if !strings.HasPrefix(r.Name, "a b?[2J?é") || !strings.HasSuffix(r.Output, "é?\nend") || !strings.HasSuffix(r.Reason(), "é? end") {
		t.Errorf("name %.20q, end of the output %q", r.Name, r.Output[2030:])
	}
}
