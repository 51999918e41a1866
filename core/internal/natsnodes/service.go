package natsnodes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Answer is what a member of this release answers to question.FrontendIdentities. Release 0.2.0 answers with an empty text.
const Answer = "yes"

const (
	root     = sdk.FrontendsRoot + "/nats"
	interval = 3 * time.Second // between the leader's checks of the members, while the nodes are closed
)

// Identity is the identity of the NATS publishers.
var Identity = sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "nats"}

// Config connects a Service to its server.
type Config struct {
	ID     string // of the server
	Peers  question.Transport
	Store  *store.Store
	Leads  func() bool
	Open   func(context.Context, sdk.Login) (sdk.Session, error)
	Logger *slog.Logger
}

// Service asks the other members for their release. Many goroutines may use it at once.
type Service struct {
	cfg Config

	mu      sync.Mutex      // guards earlier
	earlier map[string]bool // by member: its last answer came from an earlier release
}

// New returns a service. The caller runs Run.
func New(cfg Config) *Service { return &Service{cfg: cfg, earlier: map[string]bool{}} }

// CheckIdentity returns an error that wraps sdk.CodeNoAuth if the publisher must leave its nodes open. A member that does
// not answer counts as it did the last time, and at first as one of this release.
func (s *Service) CheckIdentity(ctx context.Context) error {
	members, closed, level := s.view()
	if closed {
		return nil
	}
	answers := s.ask(ctx, members)
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range members {
		earlier, answered := answers[id]
		if answered {
			s.earlier[id] = earlier
		}
		if s.earlier[id] || !answered && level == feature.First { // release 0.1.0 answers no question
			return fmt.Errorf("member %s may run a release whose NATS publisher has no identity: %w", id, sdk.CodeNoAuth)
		}
	}
	return nil
}

// Run opens the nodes whenever this server leads and finds a member of an earlier release, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.check(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (s *Service) check(ctx context.Context) {
	members, closed, _ := s.view()
	if !closed || !s.cfg.Leads() {
		return
	}
	for id, earlier := range s.ask(ctx, members) {
		if earlier {
			s.cfg.Logger.Warn("the nodes of the NATS publishers are opened to all clients, because a member runs an earlier release",
				"member", id, "path", root)
			if err := s.openNodes(ctx); err != nil && ctx.Err() == nil {
				s.cfg.Logger.Warn("the nodes of the NATS publishers stay closed", "error", err)
			}
			return
		}
	}
}

// view returns the other members, whether a publisher has closed the nodes, and the feature level.
func (s *Service) view() (members []string, closed bool, level feature.Level) {
	s.cfg.Store.View(func(state *fsm.State) {
		for _, m := range state.Roster.Members() {
			if m.ID != s.cfg.ID {
				members = append(members, m.ID)
			}
		}
		_, acl, _, _ := state.Tree.Get(root)
		closed, level = slices.ContainsFunc(acl, forPublisher), state.Level
	})
	return members, closed, level
}

func forPublisher(entry sdk.ACL) bool { return entry.Identity == Identity }

// ask returns, for each member that answers, whether it runs an earlier release.
func (s *Service) ask(ctx context.Context, members []string) map[string]bool {
	var asked sync.WaitGroup
	var mu sync.Mutex // guards earlier
	earlier := map[string]bool{}
	for _, id := range members {
		asked.Go(func() {
			if answer, err := question.Ask(ctx, s.cfg.Peers, id, question.FrontendIdentities, nil); err == nil {
				mu.Lock()
				defer mu.Unlock()
				earlier[id] = answer != Answer
			}
		})
	}
	asked.Wait()
	return earlier
}

// openNodes gives the open ACL to the nodes that a publisher has closed. Root comes last, so that a failure is retried.
func (s *Service) openNodes(ctx context.Context) (err error) {
	var ops []sdk.Op
	s.cfg.Store.View(func(state *fsm.State) {
		paths := []string{root}
		for i := 0; i < len(paths); i++ {
			for _, name := range state.Tree.Children(paths[i]) {
				paths = append(paths, sdk.JoinPath(paths[i], name))
			}
		}
		for _, path := range slices.Backward(append(paths, sdk.FrontendsRoot)) {
			if _, acl, _, _ := state.Tree.Get(path); slices.ContainsFunc(acl, forPublisher) {
				ops = append(ops, sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: sdk.OpenACL(), Version: sdk.AnyVersion})
			}
		}
	})
	session, err := s.cfg.Open(ctx, sdk.Login{Timeout: 2 * interval, Identities: []sdk.Identity{sdk.Super}})
	if err != nil {
		return err
	}
	caller := sdk.NewCaller(session)
	defer func() { err = errors.Join(err, caller.Close(ctx)) }()
	for _, op := range ops {
		if _, err := caller.Do(ctx, op); err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return fmt.Errorf("%s: %w", op.Path, err)
		}
	}
	return nil
}
