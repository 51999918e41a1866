//go:build slow && linux

package subscribers

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

// absence keeps a member from working until resume is called.
type absence func(*teams, *member) (resume func())

// lacksDisk restarts a member with a need for free space that no disk meets.
func lacksDisk(s *teams, m *member) (resume func()) {
	usual := m.joins
	restart := func(flags ...string) {
		s.stop(m, syscall.SIGTERM)
		m.joins = slices.Concat(usual, flags)
		s.start(m)
	}
	restart("--data.min_free=1000000GiB")
	awaitPause(s.t, m)
	return func() { restart() }
}

func awaitPause(t *testing.T, m *member) {
	until(t, func() error {
		page, err := m.Page("/status", time.Second)
		if !strings.Contains(string(page), sdk.Paused) {
			return errors.Join(errors.New("it has not paused: "+string(page)), err)
		}
		return nil
	})
}

// suspendsServer leaves the member's NATS server running, which is a separate process.
func suspendsServer(s *teams, m *member) (resume func()) { return suspend(s.t, m.Pid()) }

func suspendsAll(s *teams, m *member) (resume func()) {
	pids, err := m.Frontends()
	must(s.t, err)
	return suspend(s.t, append(pids, m.Pid())...)
}

func suspend(t *testing.T, pids ...int) (resume func()) {
	for _, pid := range pids {
		must(t, syscall.Kill(pid, syscall.SIGSTOP))
	}
	return func() {
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGCONT) // a server may have replaced its frontend already
		}
	}
}

// addShared adds a worker without a login, which reads the shared stream.
func (s *teams) addShared() {
	s.asSuper(func(ctx context.Context) error {
		_, err := s.session.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/shared", ACL: sdk.OpenACL()})
		if errors.Is(err, sdk.CodeNodeExists) {
			return nil
		}
		return err
	})
	s.startWorker(&team{name: "shared"})
}

// newPingingTeams returns three members, whose workers begin at the first one and have the pings that the manual recommends.
func newPingingTeams(t *testing.T) *teams {
	s := newTeams(t, 3)
	s.options = []nats.Option{nats.DontRandomize(), nats.PingInterval(2 * time.Second)}
	return s
}

// stepWithout pauses a member until all workers, and that of a new team, have got their next change.
func (s *teams) stepWithout(m *member, begin absence) {
	defer begin(s, m)()
	s.step(m.ID+" is paused", func() {})
	s.step("a new team", s.add)
}

// With -long each member pauses in turn, so the leader of each stream does.
func TestWorkersGoOnWithoutAPausedMember(t *testing.T) {
	t.Parallel()
	for name, begin := range absences {
		t.Run(name, func(t *testing.T) {
			s := newPingingTeams(t)
			s.step("two streams", func() { s.addShared(); s.add() })
			for i, m := range s.members {
				if i == 0 || *longFlag {
					s.awaitCopies()
					s.stepWithout(m, begin)
				}
			}
			s.step("all are back", s.awaitCopies)
		})
	}
}

// absences has the ways in which a member pauses, by the names of the subtests.
var absences = map[string]absence{"disk": lacksDisk, "server": suspendsServer, "machine": suspendsAll}
