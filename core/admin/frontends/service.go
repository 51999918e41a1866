// Package frontends has what the core knows about plugins. A [Service] carries an operator's request about them to the
// members, after package control has checked the permission. [Names] remembers which plugin has opened a session.
package frontends

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/replica/question"
)

// How long a member waits for the answer of another.
const (
	listTimeout   = 5 * time.Second
	changeTimeout = 3 * time.Minute
)

// Service lists, restarts and reloads the plugins of the members. Many goroutines may use it at once.
type Service struct {
	ID      string
	Members func() []string // returns the ids of all members
	Peers   question.Transport
	Local   func(control.FrontendRequest) control.MemberFrontends // nil: this member has no plugins
}

// Handle carries out a valid request.
func (s *Service) Handle(ctx context.Context, request control.FrontendRequest) control.FrontendReply {
	ids := s.Members()
	if !slices.Contains(ids, s.ID) {
		ids = append(ids, s.ID)
	}
	if request.Member != "" {
		if !slices.Contains(ids, request.Member) {
			return control.FrontendReply{Error: fmt.Sprintf("%s is not a member; the members are %s", request.Member, strings.Join(ids, ", "))}
		}
		ids = []string{request.Member}
	}
	askAll := s.changeInTurn
	if request.Do == control.FrontendList {
		askAll = s.askAtOnce
	}
	members := askAll(ctx, ids, request)
	for i, id := range ids {
		members[i].Member = id
	}
	return control.FrontendReply{Members: members, Error: failures(request, members)}
}

func (s *Service) askAtOnce(ctx context.Context, ids []string, request control.FrontendRequest) []control.MemberFrontends {
	members := make([]control.MemberFrontends, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() { members[i] = s.ask(ctx, id, request) })
	}
	asking.Wait()
	return members
}

// changeInTurn restarts or reloads on one member after the other, so that the others serve meanwhile. A restart stops at the
// first failure. A reload stops only at a rollback, because each member has its own configuration, and a member that rejects
// its configuration disconnects no client. Both skip a member that is down, which says nothing about the new program.
func (s *Service) changeInTurn(ctx context.Context, ids []string, request control.FrontendRequest) []control.MemberFrontends {
	members := make([]control.MemberFrontends, len(ids))
	failed := ""
	for i, id := range ids {
		m := &members[i]
		if failed != "" {
			m.Error = "skipped after the failure on " + failed
			continue
		}
		m.Error = s.ask(ctx, id, control.FrontendRequest{Do: control.FrontendList}).Error
		if m.Error != "" {
			continue // so a member that hangs costs seconds, and does not restart a frontend when it wakes up
		}
		*m = s.ask(ctx, id, request)
		if m.RolledBack || m.Error != "" && request.Do == control.FrontendRestart {
			failed = id
		}
	}
	return members
}

// failures returns one line about all that was not done, or "".
func failures(request control.FrontendRequest, members []control.MemberFrontends) string {
	var list, lacking []string
	for _, m := range members {
		if m.Error != "" {
			list = append(list, m.Member+": "+m.Error)
		} else if m.Lacks {
			lacking = append(lacking, m.Member)
		}
	}
	if len(lacking) > 0 && len(lacking)+len(list) == len(members) {
		list = append(list, fmt.Sprintf("%s: no frontend has the name %q", strings.Join(lacking, ", "), request.Name))
	}
	return strings.Join(list, "; ")
}

func (s *Service) ask(ctx context.Context, id string, request control.FrontendRequest) (m control.MemberFrontends) {
	if id == s.ID {
		return s.local(request)
	}
	timeout := changeTimeout
	if request.Do == control.FrontendList {
		timeout = listTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it does not answer within %v", timeout))
	defer cancel()
	body, _ := json.Marshal(request) // texts cannot fail
	answer, err := s.Peers.Call(ctx, id, question.Frontends, body)
	switch {
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	case len(answer) == 0 && err == nil, errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		err = errors.New("it closed the connection before it had finished")
	case err != nil:
		err = fmt.Errorf("it cannot be reached: %w", err)
	default:
		err = json.Unmarshal(answer, &m)
	}
	if err != nil {
		return control.MemberFrontends{Error: err.Error()}
	}
	return m
}

// Answer carries out, on this member alone, a request that another member has permitted and audited.
func (s *Service) Answer(_ context.Context, body []byte) ([]byte, error) {
	var request control.FrontendRequest
	var m control.MemberFrontends
	err := json.Unmarshal(body, &request)
	if err == nil {
		err = request.Validate()
	}
	if err != nil {
		m.Error = err.Error()
	} else {
		m = s.local(request)
	}
	return json.Marshal(m)
}

func (s *Service) local(request control.FrontendRequest) control.MemberFrontends {
	if s.Local == nil {
		return control.MemberFrontends{Lacks: request.Do == control.FrontendRestart}
	}
	return s.Local(request)
}
