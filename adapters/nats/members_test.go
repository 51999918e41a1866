//go:build slow

package nats

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// story is what happens to a cluster. Each step is a verb and the digits of the servers that it concerns; see fleet.play.
type story struct {
	name  string
	steps string
	short bool // runs without GROVE_LONG
}

func stories() []story {
	list := []story{
		{"a member comes late", "add 123, ok, stop 123, start 12, team, ok, start 3, ok", true},
		{"power cut", "add 123, ok, sync 12, write, ok, sync 3, kill 123, revert 123, start 12, write, start 3, ok", true},
		{"one grows to three, which shrink to one", "add 1, ok, add 23, ok, remove 23, kill 23, ok, stop 1, start 1, ok", true},

		{"power cut, all start at once", "add 123, ok, sync 12, ok, sync 3, kill 123, revert 123, start 123, ok", false},
		{"three shrink to one", "add 123, ok, remove 23, kill 23, ok, stop 1, start 1, ok", false},
		{"a team comes right after a kill", "add 123, ok, kill 3, team, ok, start 3, ok", false},
		{"power cut of five", "add 12345, ok, sync 123, ok, sync 45, kill 12345, revert 12345, start 123, write, start 45, ok", false},
		{"a copy loses its messages", "add 123, ok, stop 3, damage 3, start 3, ok", false},
		{"a killed copy loses its messages", "add 123, ok, stop 3, start 3, ok, sync 3, kill 3, revert 3, damage 3, start 3, ok", false},
		{"a copy loses its messages while all are down", "add 123, ok, stop 123, damage 1, start 123, ok", false},
		{"a raft log is damaged", "add 123, ok, stop 3, flip 3, start 3, ok", false},
		{"the raft log of the last server is damaged", "add 123, ok, saved, remove 23, kill 23, ok, stop 1, flip 1, start 1, replaced, ok", false},
		{"one grows to five", "add 1, ok, add 23, ok, add 4, ok, add 5, ok", false},
		{"five shrink one by one", "add 12345, ok, remove 1, kill 1, ok, remove 2, stop 2, ok, remove 3, kill 3, ok, remove 4, kill 4, ok", false},
		{"five shrink to two", "add 12345, ok, remove 123, kill 123, ok", false},
		{"five shrink to one", "add 12345, ok, remove 1234, kill 1234, ok", false},
		{"removed servers keep running", "add 12345, ok, remove 123, ok, remove 4, ok", false},
		{"shrink, restart and grow", "add 123, ok, remove 12, stop 123, start 3, ok, stop 3, start 3, ok, add 45, ok", false},
		{"a member is removed while all are down", "add 123, ok, kill 123, start 12, remove 3, ok", false},
		{"all are replaced", "add 123, ok, kill 1, remove 1, add 4, ok, kill 2, remove 2, add 5, ok, kill 3, remove 3, add 6, ok", false},
		{"two are replaced at once", "add 123, ok, remove 12, kill 12, add 45, ok", false},
		{"each member moves", "add 123, ok, stop 1, start 1, ok, stop 2, start 2, ok, stop 3, start 3, ok", false},
		{"each member loses its folder", "add 123, ok, kill 1, lose 1, start 1, ok, kill 2, lose 2, start 2, ok, kill 3, lose 3, start 3, ok", false},
	}
	for _, order := range []string{"123", "132", "213", "231", "312", "321"} {
		for _, end := range []string{"stop", "kill"} {
			steps := fmt.Sprintf("add 123, ok, %s 1, ok, %[1]s 23, start %s, ok, start %s, ok", end, order[:2], order[2:])
			list = append(list, story{name: end + " all and start " + order, steps: steps})
		}
	}
	return list
}

// play does one step of a story.
func (f *fleet) play(step string) {
	verb, digits, _ := strings.Cut(step, " ")
	each := func(do func(id string)) {
		for _, digit := range digits {
			do("n" + string(digit))
		}
	}
	store := func(id string) string { return filepath.Join(f.dir, id) }
	switch verb {
	case "ok":
		f.verify()
	case "write":
		f.write()
	case "add":
		each(func(id string) { f.setMember(id, true) })
		each(f.start)
	case "remove":
		each(func(id string) { f.setMember(id, false) })
	case "start":
		each(f.start)
	case "stop":
		each(f.stop)
	case "kill":
		each(f.cut)
		each(f.stop)
	case "lose":
		each(func(id string) { f.must(os.RemoveAll(store(id))) })
	case "damage":
		f.eachReader(func() { each(func(id string) { f.must(os.RemoveAll(filepath.Dir(f.messageFiles(id)[0]))) }) })
	case "team":
		f.addTeam()
	case "flip": // in the raft group that lists the streams, and without a spare copy
		each(func(id string) {
			root := filepath.Join(store(id), "cluster/jetstream")
			f.must(os.RemoveAll(filepath.Join(root, ".snap-staging")))
			damageFile(f.t, filepath.Join(root, "$SYS/_js_/_meta_/meta.inf"), 20, 1)
		})
	case "saved":
		f.awaitSavedConsumers()
	case "replaced":
		f.eachReader(f.consumeSnapshot)
	case "sync": // notes what a power cut will leave
		each(func(id string) {
			until(f.t, "a copy of the folder", func() bool { // fails if the server renames a file meanwhile
				return os.RemoveAll(store(id)+".synced") == nil && os.CopyFS(store(id)+".synced", os.DirFS(store(id))) == nil
			})
		})
	case "revert":
		each(func(id string) {
			f.must(errors.Join(os.RemoveAll(store(id)), os.Rename(store(id)+".synced", store(id))))
		})
	default:
		f.t.Fatalf("unknown step %q", step)
	}
}

// awaitSavedConsumers waits until the tree has the settings of each reader's consumer.
func (f *fleet) awaitSavedConsumers() {
	login := sdk.Login{Timeout: time.Hour, Identities: []sdk.Identity{sdk.Super}}
	opened, err := f.tree.Open(f.t.Context(), login)
	f.must(err)
	session := treeclient.Session{Caller: sdk.NewCaller(opened)}
	defer session.Close(f.t.Context())
	children := func(path string) []string {
		reply, _ := session.Caller.Do(f.t.Context(), sdk.Op{Kind: sdk.OpGetChildren, Path: path}) // the node may not exist yet
		return reply.Children
	}
	until(f.t, "the consumers are saved", func() bool {
		return slices.ContainsFunc(children("/grove/frontends/nats"), func(name string) bool {
			return len(children("/grove/frontends/nats/"+name+"/durables")) == len(f.readers)
		})
	})
}

// consumeSnapshot checks that the consumer of a replaced stream returns by itself, and gets a gap and every node.
func (f *fleet) consumeSnapshot() {
	var subjects []string
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		consumer, err := js.Consumer(ctx, "GROVE", "mine")
		for err == nil && !slices.Contains(subjects, "grove.snapshot") {
			var msg jetstream.Msg
			if msg, err = consumer.Next(jetstream.FetchMaxWait(time.Second)); err == nil {
				subjects = append(subjects, msg.Subject())
				err = msg.DoubleAck(ctx)
			}
		}
		if err != nil {
			return err
		}
		stream, err := js.Stream(ctx, "GROVE")
		if err == nil {
			f.others = int(stream.CachedInfo().State.Msgs) - f.written
		}
		return err
	})
	gap := slices.Index(subjects, "grove.gap")
	for i := range f.written {
		if gap < 0 || !slices.Contains(subjects[gap:], fmt.Sprintf("grove.snapshot.c%03d", i)) {
			f.t.Fatalf("the consumer in %s got %v, want a gap and then node %d", f.account, subjects, i)
		}
	}
}

// Through every change of members and every order of restarts, each member ends up with a complete copy of the shared stream
// and those of the teams, and a durable consumer misses no change.
func TestStreamSurvivesChangesOfMembers(t *testing.T) {
	t.Parallel()
	long := os.Getenv("GROVE_LONG") != ""
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, 16) // the stories mostly wait for elections, so more of them run at once than there are cores
	for _, s := range stories() {
		if !s.short && !long || testing.Short() && s.name != "power cut" {
			continue
		}
		running.Go(func() {
			slots <- struct{}{}
			defer func() { <-slots }()
			t.Run(s.name, func(t *testing.T) {
				f := openFleet(t, long) // as grove serve does; without form the NATS cluster is there some seconds sooner
				f.prepare = func(_ string, _ *Frontend, host sdk.Host) sdk.Host { return withAccounts{host.(fleetHost)} }
				f.addTeam()
				start := time.Now()
				for step := range strings.SplitSeq(s.steps, ", ") {
					t.Logf("%3.0f s: %s", time.Since(start).Seconds(), step)
					f.play(step)
				}
			})
		})
	}
}
