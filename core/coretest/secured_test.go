package coretest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/coretest/ciphertest"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
)

// This file runs on the virtual time of testing/synctest.

// secured is what some seeds add to a run: data keys, a capacity, a rule with defaults, and teams in spaces.
type secured struct {
	cluster  *Cluster
	violated func(error)
	counts   totals
	teams    []*team
	watchers []*teamWatcher
	wasAhead atomic.Bool // a clock has passed the end of all tokens, so they may be suspended

	mu   sync.Mutex                 // guards keys
	keys map[string]ciphertest.Keys // by member, for its next start
}

const (
	teamsRoot = "/teams" // has the spaces
	portRule  = `{"paths":["/teams/*/config"],"defaults":true,"schema":{"required":["team","port"],"properties":{"port":{"default":80}}}}`
)

var teamNames = []string{"red", "green", "blue"}

func newSecured() *secured { return &secured{keys: make(map[string]ciphertest.Keys)} }

// tune gives a member its data keys and its capacity.
func (x *secured) tune(cfg *core.Config) {
	cfg.Cipher = x.keysOf(cfg.ID)
	cfg.Memory = func(int64) core.MemoryBudget {
		return core.MemoryBudget{Limit: 256 << 20, Capacity: capacityBytes, Steady: capacityBytes}
	}
}

func (x *secured) keysOf(member string) ciphertest.Keys {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.keys[member] == nil {
		return ciphertest.Keys{"key-of-" + member}
	}
	return x.keys[member]
}

func (x *secured) setKeys(member string, keys ...string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.keys[member] = keys
}

func (x *secured) violates(format string, args ...any) { x.violated(fmt.Errorf(format, args...)) }

// prepare installs the rule, gives each team its space, and adds the faults of a secured cluster to a script.
func (x *secured) prepare(s *script) {
	x.cluster, x.violated = s.Cluster, s.lock.violated
	s.moreFaults = []fault{
		{"replace the data key", 10, 1, true, x.replaceKey},
		{"clock a year ahead", 6, 1, false, x.jumpAndReturn},
	}
	s.await("the new cluster has no feature level", func() bool { return s.Node(0).Level() == core.FeatureLevel })
	rule := create(admit.RulesRoot + "/port")
	rule.Data = []byte(portRule)
	s.mustDo(put(teamsRoot, ""), create(admit.Root), create(admit.RulesRoot), rule, create(history.Root), create(history.PoliciesRoot))
	for i, name := range teamNames {
		random := func(client int) *rand.Rand { return rand.New(rand.NewPCG(s.seed, uint64(400+10*i+client))) }
		one := &team{secured: x, name: name, rand: random(0)}
		if !one.found(s.t.Context()) {
			s.t.Fatalf("the team %s gets no space", name)
		}
		x.teams = append(x.teams, one)
		x.watchers = append(x.watchers, &teamWatcher{team: one, rand: random(1)}, &teamWatcher{team: one, rand: random(2), feed: true})
	}
}

// during runs the teams and their watchers while a function plays faults. The watchers stay until the healthy cluster has
// had time to tell them of one more change.
func (x *secured) during(s *script, play func()) {
	stopWatchers := runAll(s.t.Context(), x.watchers)
	defer stopWatchers()
	stopTeams := runAll(s.t.Context(), x.teams)
	defer stopTeams()
	defer s.Heal() // if the script has failed
	play()
	stopTeams()
	s.rest()
	for _, one := range x.teams {
		s.onceAs(s.t.Context(), s.voters[0], asBoss, set(one.login.Load().root+"/config", one.value())) // the space may be gone
	}
	s.rest()
}

// runAll runs clients until the caller calls stop, which waits for them.
func runAll[C interface{ run(context.Context) }](ctx context.Context, clients []C) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, client := range clients {
		running.Go(func() { client.run(ctx) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// replaceKey restarts a member as an operator does, with a new data key. The start after that lacks the old one.
func (x *secured) replaceKey(s *script, i int) {
	old := x.keysOf(s.Name(i)).KeyID()
	s.Node(i).PrepareStop(s.t.Context())
	s.Stop(i)
	x.setKeys(s.Name(i), old+"+", old)
	s.restart(i)
	x.setKeys(s.Name(i), old+"+")
	x.counts.add(replacedKeys, 1)
	s.sleep(0, time.Second)
	if s.rand.IntN(2) == 0 {
		s.PowerCut(s.rand, i)
		s.restart(i)
	}
}

// jumpAndReturn sets a clock beyond the end of all tokens for a moment.
func (x *secured) jumpAndReturn(s *script, i int) {
	x.wasAhead.Store(true)
	s.Jump(i, 365*24*time.Hour)
	s.sleep(0, 2*time.Second)
	s.Jump(i, 0)
}

// check compares what the teams and their watchers were told with the transactions and the members of a quiet cluster.
func (x *secured) check(ctx context.Context, committed []sdk.Transaction) {
	x.checkChanges(committed)
	for _, w := range x.watchers {
		w.check(committed)
	}
	for _, one := range x.teams {
		one.checkWrites(committed)
	}
	for _, i := range x.cluster.Running() {
		x.checkMember(ctx, x.cluster, i, committed)
	}
}

// checkMember checks the nodes, the logins, the keys and the files of one member.
func (x *secured) checkMember(ctx context.Context, c *Cluster, i int, committed []sdk.Transaction) {
	err := errors.Join(checkNodes(ctx, c.Node(i), committed), checkEncrypted(c.seat(i).dir))
	for _, one := range x.teams {
		err = errors.Join(err, one.checkTokens(ctx, c.Node(i)), one.checkRevisions(ctx, c.Node(i)))
	}
	if err != nil {
		x.violates("%s: %w", c.Name(i), err)
	}
}

// checkEncrypted returns an error if a file in a folder shows the value of a team, or if it could read nothing.
func checkEncrypted(dir string) error {
	read := 0
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		data, _ := os.ReadFile(path) // it may be a folder, or the member has deleted it
		read += len(data)
		if bytes.Contains(data, []byte(valuePrefix)) {
			return fmt.Errorf("a file has clear text: %s", strings.TrimPrefix(path, dir))
		}
		return nil
	})
	if read == 0 {
		return fmt.Errorf("%s has no data to check", dir)
	}
	return err
}

// The events that a run of many seeds must have had.
const (
	replacedKeys      = "replaced data keys"
	replacedTokens    = "replaced tokens"
	replacedPasswords = "replaced passwords"
	replacedAccounts  = "replaced accounts"
	replacedSpaces    = "replaced spaces"
	teamWrites        = "acknowledged writes of teams"
	deletedSubtrees   = "subtrees that teams have deleted"
	quotaRefusals     = "refusals by a quota"
	foreignReads      = "refused reads of other teams"
	earlierRevisions  = "earlier revisions of keys that were read"
	historyReads      = "entries of a history that were read"
	teamEvents        = "changes that watchers of teams have got"
	revokedWatchers   = "watchers whose login has ended"
	fullStores        = "full stores"
	doubleRestores    = "backups that were restored twice"
)

var securedEvents = []string{
	replacedKeys, replacedTokens, replacedPasswords, replacedAccounts, replacedSpaces, teamWrites, deletedSubtrees, quotaRefusals,
	foreignReads, earlierRevisions, historyReads, teamEvents, revokedWatchers, fullStores, doubleRestores,
}
