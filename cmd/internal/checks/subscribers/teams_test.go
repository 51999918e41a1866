//go:build slow

package subscribers

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

var teamsFlag = flag.Int("teams", 0, "run so many teams with streams of their own through all changes of a cluster, and print their costs")

// team counts in the root of its space. Its worker reads the numbers from the stream of its token.
type team struct {
	name   string
	token  string
	js     jetstream.JetStream
	latest atomic.Pointer[arrival]
}

// arrival is the highest number that a worker has got.
type arrival struct {
	number int
	at     time.Time
}

// teams is a cluster with teams. Only the test's goroutine uses it.
type teams struct {
	*cluster
	urls    string        // of all servers, also of future members
	options []nats.Option // of the workers' connections
	all     []*team
	number  int
	session *client.Client
}

// asSuper repeats a call in a session of the superuser until it succeeds.
func (s *teams) asSuper(call func(context.Context) error) {
	until(s.t, func() (err error) {
		ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
		defer cancel()
		if s.session == nil {
			login := []client.Credential{{Scheme: "digest", Secret: []byte("super:secret")}}
			if s.session, err = client.Dial(ctx, client.Config{Servers: s.addresses(clientsOf), Auth: login}); err != nil {
				return err
			}
		}
		if err = call(ctx); err != nil {
			s.hangUp()
		}
		return err
	})
}

func (s *teams) hangUp() {
	if s.session != nil {
		_ = s.session.Close()
	}
	s.session = nil
}

// add adds a team, and starts its worker.
func (s *teams) add() {
	m, token := &team{name: fmt.Sprint("team", len(s.all))}, ""
	for _, r := range []access.Request{
		{Do: access.AddSpace, Path: "/" + m.name}, {Do: access.AddAccount, Roles: []string{access.OwnerRole(m.name)}},
		{Do: access.AddToken, Limit: &access.Limit{Grants: []access.Grant{{Path: "/" + m.name, Perms: access.Perms(sdk.PermRead)}}}},
	} {
		s.asSuper(func(ctx context.Context) error {
			if r.Name = m.name; r.Do == access.AddToken {
				token, r.TokenHash = access.NewToken()
			}
			if _, err := access.Do(ctx, s.session, r); !errors.Is(err, sdk.CodeNodeExists) {
				return err
			}
			return nil
		})
	}
	m.token = token
	s.startWorker(m)
}

// startWorker connects a team, and starts its worker.
func (s *teams) startWorker(m *team) {
	m.latest.Store(&arrival{number: s.number})
	conn, err := nats.Connect(s.urls, append(s.options, nats.Token(m.token), nats.MaxReconnects(-1), nats.ReconnectWait(250*time.Millisecond),
		nats.RetryOnFailedConnect(true), nats.IgnoreAuthErrorAbort(), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))...)
	must(s.t, err)
	m.js, err = jetstream.New(conn)
	must(s.t, err)
	var working sync.WaitGroup
	s.t.Cleanup(func() { conn.Close(); working.Wait() })
	working.Go(func() { m.work(s.t) })
	s.all = append(s.all, m)
}

// work declares its consumer only once, so it gets nothing more if the cluster loses that.
func (m *team) work(t *testing.T) {
	config := jetstream.ConsumerConfig{
		Durable: "worker", FilterSubjects: []string{"grove.changed.>", "grove.gap"}, MaxAckPending: 1, AckWait: shortAckWait * time.Second,
	}
	var consumer jetstream.Consumer
	for pace := time.Tick(200 * time.Millisecond); t.Context().Err() == nil; <-pace {
		if consumer == nil {
			consumer, _ = m.js.CreateOrUpdateConsumer(t.Context(), "GROVE", config)
			continue
		}
		msg, err := consumer.Next(jetstream.FetchMaxWait(2 * time.Second))
		if err != nil {
			continue
		}
		last := m.latest.Load().number
		switch n, _ := strconv.Atoi(string(msg.Data())); {
		case msg.Subject() != "grove.changed."+m.name || n > last+1 || n < last-1: // a failure can lose an acknowledgement
			t.Errorf("%s gets %s %q after %d", m.name, msg.Subject(), msg.Data(), last)
		case n > last:
			m.latest.Store(&arrival{n, time.Now()})
		}
		_ = msg.Ack()
	}
}

// step changes the cluster, and waits until each team has got its next number.
func (s *teams) step(name string, change func()) {
	began := time.Now()
	change()
	s.number++
	for _, m := range s.all {
		s.asSuper(func(ctx context.Context) error {
			_, err := s.session.Set(ctx, "/"+m.name, fmt.Append(nil, s.number), sdk.AnyVersion)
			return err
		})
	}
	s.hangUp()
	var pauses []float64
	for _, m := range s.all {
		until(s.t, func() error {
			if got := m.latest.Load().number; got != s.number {
				return fmt.Errorf("%s: %s is at %d of %d", name, m.name, got, s.number)
			}
			return nil
		})
		pauses = append(pauses, m.latest.Load().at.Sub(began).Seconds())
	}
	slices.Sort(pauses)
	s.t.Logf("%s: half of the teams have their next change after %.1f s, and all after %.1f s", name, pauses[len(pauses)/2], slices.Max(pauses))
}

// awaitCopies waits until every member has a current copy of each team's stream and consumer.
func (s *teams) awaitCopies() {
	s.cluster.awaitCopies()
	for _, m := range s.all {
		until(s.t, func() error {
			stream, err := m.js.Stream(s.t.Context(), "GROVE")
			if err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			consumer, err := stream.Consumer(s.t.Context(), "worker")
			if err != nil {
				return fmt.Errorf("%s: %w", m.name, err)
			}
			for _, group := range []*jetstream.ClusterInfo{stream.CachedInfo().Cluster, consumer.CachedInfo().Cluster} {
				behind := func(p *jetstream.PeerInfo) bool { return !p.Current }
				if group == nil || len(group.Replicas) != len(s.members)-1 || slices.ContainsFunc(group.Replicas, behind) {
					return fmt.Errorf("%s lacks a copy: %+v", m.name, group)
				}
			}
			return nil
		})
	}
}

// use returns the mean resident bytes and processor time of a member with its frontends, as Linux reports them.
func (s *teams) use() (bytes int64, processor time.Duration) {
	for _, m := range s.members {
		pids, err := m.Frontends()
		must(s.t, err)
		for _, pid := range append(pids, m.Pid()) {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			must(s.t, err)
			for _, field := range strings.Fields(string(stat))[13:15] {
				ticks, _ := strconv.Atoi(field)
				processor += time.Duration(ticks) * 10 * time.Millisecond
			}
			bytes += testcluster.Memory(pid)
		}
	}
	return bytes / int64(len(s.members)), processor / time.Duration(len(s.members))
}

// printCosts prints what a member needs while nothing changes, and for changes that no team's stream shows.
func (s *teams) printCosts() {
	const idle, writes = 30 * time.Second, 20_000
	_, before := s.use()
	<-time.After(idle)
	bytes, rested := s.use()
	began := time.Now()
	s.command("bench", "set", "--count", fmt.Sprint(writes), "--duration", "2m")
	_, after := s.use()
	share := (rested - before).Seconds() / idle.Seconds()
	s.t.Logf("with %d teams a member has %d MB, and needs %.1f%% of a processor and %.0f µs more for a change outside the spaces",
		len(s.all), bytes/1e6, 100*share, ((after-rested).Seconds()-share*time.Since(began).Seconds())*1e6/writes)
}

func newTeams(t *testing.T, members int) *teams {
	s := &teams{cluster: newCluster(t, members)}
	urls := s.addresses(natsOf)
	for _, server := range s.unused {
		urls = append(urls, "nats://"+server.NATS)
	}
	s.urls = strings.Join(urls, ",")
	t.Cleanup(s.hangUp)
	return s
}

func (s *teams) addTeams(count int) {
	s.step("new teams", func() {
		for range count {
			s.add()
		}
	})
}

func TestStreamsOfTeams(t *testing.T) {
	t.Parallel()
	if *teamsFlag > 0 {
		t.Run("costs", measureTeams)
	}
	if *loginsFlag > 0 {
		t.Run("rates", measureRates)
	}
	t.Run("members", func(t *testing.T) {
		s := newTeams(t, 1)
		s.addTeams(max(*teamsFlag, 3))
		s.step("three members", func() { s.grow(3); s.awaitCopies() })
		if !*longFlag && *teamsFlag == 0 {
			return
		}
		s.step("a lost store", func() {
			s.stop(s.members[1], syscall.SIGKILL)
			until(t, func() error { return os.RemoveAll(filepath.Join(s.members[1].Dir, "nats")) })
			s.start(s.members[1])
			s.awaitCopies()
		})
		s.step("a restart of all", func() {
			for _, m := range s.members {
				s.stop(m, syscall.SIGKILL)
			}
			for _, m := range s.members {
				s.start(m)
			}
		})
		s.step("five members", func() { s.grow(5); s.awaitCopies() })
		for len(s.members) > 1 {
			m := s.members[0]
			s.step(fmt.Sprint(len(s.members)-1, " members"), func() { s.remove(m); s.stop(m, syscall.SIGTERM) })
			s.awaitCopies()
		}
	})
}

func measureTeams(t *testing.T) {
	s := newTeams(t, 3)
	s.awaitCopies()
	s.command("bench", "set", "--count", "20000", "--duration", "2m") // so both measurements follow a load
	s.printCosts()
	s.addTeams(*teamsFlag)
	s.awaitCopies()
	s.printCosts()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		for _, m := range s.members {
			s.step(m.ID+" is "+signal.String(), func() {
				if signal == syscall.SIGKILL { // a frontend that outlives its server would hand over
					must(t, m.KillFrontends())
				}
				s.stop(m, signal)
			})
			s.start(m)
			s.awaitCopies()
		}
	}
}
