package recovery

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const requestInterval = 500 * time.Millisecond

// Cluster is the part of core.Node that Serve uses.
type Cluster interface {
	Status(ctx context.Context) (sdk.Status, error)
	Access(ctx context.Context, by sdk.Operator, request access.Request) (access.Reply, error)
}

// operator is who the audit log names.
var operator = sdk.Operator{Identities: []sdk.Identity{{Scheme: "server", ID: "recover"}, sdk.Super}}

// server carries out the requests in one folder.
type server struct {
	dir     string
	cluster Cluster
	log     *slog.Logger
	last    answer // so that it is logged once
}

// Serve carries out the requests in a data folder until ctx ends.
func Serve(ctx context.Context, dir string, cluster Cluster, log *slog.Logger) {
	s := &server{dir: dir, cluster: cluster, log: log}
	for s.look(ctx); sleep.For(ctx, sleep.ToNext(requestInterval)); {
		s.look(ctx)
	}
}

// look carries out the request in the folder, if there is one and the cluster can take it.
func (s *server) look(ctx context.Context) {
	var r request
	info, err := read(s.dir, requestFile, &r)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return
	case err == nil && !isTrusted(info):
		err = errors.New("the request belongs neither to root nor to the server's user")
	case err == nil:
		if why := s.obstacle(ctx); why != "" {
			s.report(&r, answer{Waits: why})
			return
		}
	}
	if err = errors.Join(err, os.Remove(filepath.Join(s.dir, requestFile))); err != nil {
		s.report(&r, answer{Error: err.Error()})
		return
	}
	s.report(&r, s.carryOut(ctx, &r))
}

// obstacle returns why the cluster cannot change its accounts now, or "".
func (s *server) obstacle(ctx context.Context) string {
	switch status, err := s.cluster.Status(ctx); {
	case err != nil:
		return err.Error()
	case !status.Serving:
		return "the server does not serve: " + status.Why
	}
	return ""
}

// carryOut adds the account, or changes it. It tries again while the cluster has no leader.
func (s *server) carryOut(ctx context.Context, r *request) answer {
	change := access.Request{Do: access.AddAccount, Name: r.Name, Password: &r.Password, Roles: []string{access.AdminRole}}
	if _, err := s.cluster.Access(ctx, operator, access.Request{Do: access.ListAccounts, Name: r.Name}); err == nil {
		change.Do = access.ChangeAccount
	}
	for {
		switch reply, err := s.cluster.Access(ctx, operator, change); {
		case err == nil:
			return answer{Warning: reply.Warning}
		case reply.Code == sdk.CodeNodeExists && change.Do == access.AddAccount:
			change.Do = access.ChangeAccount
		case reply.Code != sdk.CodeConnectionLoss || !sleep.For(ctx, sleep.ToNext(requestInterval)):
			return answer{Error: err.Error()}
		}
	}
}

// report writes an answer to the log and to the folder, unless it is the same as the last one.
func (s *server) report(r *request, a answer) {
	if a.ID = r.ID; a == s.last {
		return
	}
	switch s.last = a; {
	case a.Waits != "":
		s.log.Warn("a request of 'grove user recover' waits", "account", r.Name, "why", a.Waits)
	case a.Error != "":
		s.log.Error("a request of 'grove user recover' has failed", "account", r.Name, "error", a.Error)
	default:
		s.log.Warn("'grove user recover' has given an account a new password and the role admin", "account", r.Name)
	}
	if err := write(s.dir, answerFile, a); err != nil {
		s.log.Warn("'grove user recover' gets no answer", "error", err)
	}
}
