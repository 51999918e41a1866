package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// TokenTTL is the life of a token from Authenticate, unless its password ends first. It is long because npm's etcd3 does not
// log in again for a stream, and would lose its leases. A member gives the same token to all logins with one password for
// the first half of it, because etcd's Go client logs in for each stream.
const TokenTTL = 365 * 24 * time.Hour

// Service implements pb.AuthServer.
type Service struct {
	pb.UnimplementedAuthServer
	guard   *Guard
	hashing chan struct{} // has a token while a new password is hashed

	mu     sync.Mutex         // guards tokens
	tokens map[string]*issued // by the identities that a password proves
}

// issued is the token of one password.
type issued struct {
	since time.Time
	turn  chan struct{} // a token in it guards the fields below
	token string
	who   []sdk.Identity // that it proves
}

// NewService returns the service whose tokens a guard accepts.
func NewService(guard *Guard) *Service {
	return &Service{guard: guard, hashing: make(chan struct{}, 1), tokens: map[string]*issued{}}
}

// Authenticate implements pb.AuthServer. It returns a token of Grove that ends with the password. While the keys need no
// login, it answers as an etcd without logins, except to an account of Grove with the right password, which ACLs may name.
func (s *Service) Authenticate(ctx context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	g, token := s.guard, r.GetPassword()
	enabled, err := s.enabled(ctx)
	if err != nil {
		return nil, err
	}
	given := g.credentials(ctx, r.GetName(), token)
	given.AccountsOnly = true
	who, err := sdk.LogIn(ctx, g.host, given)
	optional := !enabled && g.isListed(ctx)
	_, _, ofKeys := access.SplitKeyName(given.User)
	undecided := errors.Is(err, sdk.ErrTooManyLogins) || errors.Is(err, context.DeadlineExceeded)
	if undecided && (!optional || !ofKeys) { // after "not enabled", a client with the right password would stay anonymous
		return nil, errLater
	}
	if optional && (err != nil || who[0].Scheme == sdk.SchemeKeys) {
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	}
	if errors.Is(err, sdk.ErrNoAccount) { // the server must count and delay it like a wrong password
		given.AccountsOnly = false
		if _, err = sdk.LogIn(ctx, g.host, given); err == nil {
			return nil, status.Error(codes.InvalidArgument, "etcdserver: authentication failed, the user has no account: see 'grove user import'")
		}
	}
	if err != nil {
		return nil, loginFailure(err, rpctypes.ErrGRPCAuthFailed)
	}
	switch name := who[0].ID; {
	case strings.Contains(name, ":"): // only a provider's user has one
		token = cmp.Or(access.ProviderToken(token), token)
	case given.User != "" && !access.IsToken(token):
		if token, err = s.tokenFor(ctx, who); err != nil {
			return nil, store.Failure(err)
		}
	}
	return &pb.AuthenticateResponse{Header: s.header(), Token: token}, nil
}

// enabled reports whether a key needs a login, after all changes that any member has acknowledged.
func (s *Service) enabled(ctx context.Context) (bool, error) {
	err := s.guard.store.Barrier(ctx)
	if err == nil {
		err = s.guard.anonymous.refresh(ctx)
	}
	return s.guard.anonymous.Rights().Limited(), store.Failure(err)
}

func (s *Service) header() *pb.ResponseHeader {
	return s.guard.monitor.Header(s.guard.store.Revision())
}

// tokenFor returns the token of a password, and makes one if there is none that is young and valid.
func (s *Service) tokenFor(ctx context.Context, who []sdk.Identity) (string, error) {
	last := s.issuedTo(fmt.Sprintf("%q", who))
	select {
	case last.turn <- struct{}{}:
		defer func() { <-last.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if last.token != "" {
		if _, err := s.guard.host.AwaitRights(ctx, last.who, 0); !errors.Is(err, sdk.ErrRevoked) {
			return last.token, err
		}
	}
	session := sdk.NewReopeningCaller(s.guard.host, sdk.Login{Identities: who})
	defer session.Close()
	token, hash := access.NewToken()
	request := access.Request{Do: access.AddToken, TokenHash: hash, TTL: TokenTTL.Milliseconds(), Comment: "login of etcd's clients", Bound: true}
	if _, err := access.Do(ctx, reconfigs{session}, request); err != nil {
		return "", err
	}
	proved, err := sdk.LogIn(ctx, s.guard.host, s.guard.credentials(ctx, "", token))
	if err != nil {
		return "", err
	}
	last.token, last.who = token, proved
	return token, nil
}

func (s *Service) issuedTo(password string) *issued {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := func(_ string, i *issued) bool { return i == nil || time.Since(i.since) >= TokenTTL/2 }
	if old(password, s.tokens[password]) {
		maps.DeleteFunc(s.tokens, old)
		s.tokens[password] = &issued{since: time.Now(), turn: make(chan struct{}, 1)}
	}
	return s.tokens[password]
}

// reconfigs is a session as an access.Conn.
type reconfigs struct{ session sdk.Doer }

func (r reconfigs) Reconfig(ctx context.Context, change sdk.Reshape) (string, sdk.Stat, error) {
	result, err := r.session.Do(ctx, sdk.Op{Kind: sdk.OpReconfig, Members: &change})
	return string(result.Data), result.Stat, err
}
