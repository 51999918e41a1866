package auth

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/adapters/internal/bylogin"
	"github.com/grove-coordination/grove/sdk"
)

const frontendName = "etcd"

// errLostRight replaces the reply to a write. PermissionDenied would tell the client that the write had no effect.
var errLostRight = status.Error(codes.Unavailable, "etcdserver: a right was revoked during the request, which may have been applied")

// Guard lets a call pass if its caller has the rights.
type Guard struct {
	host      sdk.Host
	store     *store.Store
	monitor   *cluster.Monitor
	listed    Listed
	anonymous *Caller
	leases    leaseReader
	wrong     loginSet // tokens
	life      context.Context
	running   sync.WaitGroup
	callers   *bylogin.Table[login, *Caller]
	log       *slog.Logger
	logged    *rate.Limiter // limits the refusals in the log
}

// Listed reports whether a certificate lets a client in that has not logged in. The certificate may be the zero value.
type Listed func(client.Certificate) bool

// NewGuard returns a guard, which must run, and be closed. With a nil listed, no client has to log in.
func NewGuard(ctx context.Context, host sdk.Host, keys *store.Store, monitor *cluster.Monitor, listed Listed, log *slog.Logger) (*Guard, error) {
	g := &Guard{host: host, store: keys, monitor: monitor, listed: listed, log: log, logged: rate.NewLimiter(refusalsPerSecond, refusalBurst)}
	g.anonymous = &Caller{guard: g, alone: keys.NewSessions(nil), logged: newRefusalLimit()}
	if err := g.anonymous.refresh(ctx); err != nil {
		return nil, err
	}
	g.life, g.anonymous.end = context.WithCancel(context.WithoutCancel(ctx))
	g.anonymous.life = g.life
	g.callers = bylogin.New[login, *Caller](g.life, bylogin.Limits{
		Total: MaxCallers, PerUser: MaxAccountCallers, PerAddress: MaxAccountCallers, Idle: idleTime,
	})
	g.leases = leaseReader{keys.Root, sdk.NewReopeningCaller(host, sdk.Login{Identities: []sdk.Identity{store.Identity, sdk.Super}})}
	return g, nil
}

// Run follows the spaces. It returns when ctx ends or the server no longer answers; no call may be
// served after that.
func (g *Guard) Run(ctx context.Context) {
	g.running.Go(g.anonymous.follow)
	select {
	case <-ctx.Done():
	case <-g.life.Done():
	}
}

// Close ends all callers and their sessions. Run and all calls must have returned.
func (g *Guard) Close() {
	g.anonymous.end()
	g.running.Go(g.leases.session.Close)
	g.running.Go(g.anonymous.alone.Close)
	g.callers.Close()
	g.running.Wait()
}

// RootInSpace reports whether clients without a login have no right at the root.
func (g *Guard) RootInSpace() bool { return g.anonymous.Rights().At(string(g.store.Root)) == 0 }

// isPublic reports whether the guard leaves a method alone. Service decides about its own.
func isPublic(method string) bool {
	return strings.HasPrefix(method, "/etcdserverpb.Auth/") || strings.HasPrefix(method, "/grpc.health.")
}

// isAboutCluster reports whether a method is one of an operator.
func isAboutCluster(method string) bool {
	return strings.HasPrefix(method, "/etcdserverpb.Cluster/") || strings.HasPrefix(method, "/etcdserverpb.Maintenance/")
}

// lastingMethods are those whose calls may wait without a limit.
var lastingMethods = map[string]bool{
	pb.Watch_Watch_FullMethodName: true, pb.Lease_LeaseKeepAlive_FullMethodName: true, v3lockpb.Lock_Lock_FullMethodName: true,
	v3electionpb.Election_Campaign_FullMethodName: true, v3electionpb.Election_Observe_FullMethodName: true,
}

// admit returns the caller of a call, and a context that has it and its sessions. Call leave afterwards.
func (g *Guard) admit(ctx context.Context, method string) (context.Context, *Caller, error) {
	c, err := g.enter(ctx, lastingMethods[method])
	if err != nil {
		c, err = g.enterAsStranger(method, err)
	}
	if err != nil {
		return nil, nil, err
	}
	client.Of(ctx).SetUser(c.user)
	sessions, err := c.currentSessions(ctx)
	switch outage, _ := g.monitor.Outages.Current(); {
	case err != nil:
	case isAboutCluster(method): // it shows no key, so no later check follows
		err = c.CatchUp(ctx)
	case (c.byAccount || g.anonymous.Rights().Limited()) && outage.Leaderless(): // a member that is cut off hears of no revocation
		err = rpctypes.ErrGRPCNoLeader
	case lastingMethods[method]:
		err = client.CallOf(ctx).Lasts(c.user)
	}
	if err != nil {
		g.leave(c, nil)
		return nil, nil, err
	}
	return store.WithSessions(context.WithValue(ctx, callerKey{}, c), sessions), c, nil
}

func (c *Caller) checkRequest(ctx context.Context, request any) error {
	if c.Rights().Limited() {
		if err := c.Check(ctx, func(r *Rights) bool { return r.allowRequest(request) }); err != nil {
			return err
		}
		if err := c.guard.leases.check(ctx, c, request); err != nil {
			return err
		}
	}
	if isOperatorTask(request) {
		return c.checkOperator(ctx)
	}
	return c.checkShown(ctx, askedBy(request, nil), c.Denial())
}

// Unary is a grpc.UnaryServerInterceptor.
func (g *Guard) Unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (_ any, err error) {
	if isPublic(info.FullMethod) {
		return handle(ctx, request)
	}
	ctx, c, err := g.admit(ctx, info.FullMethod)
	if err != nil {
		return nil, err
	}
	defer func() {
		c.noteRefusal(ctx, info.FullMethod, request, err)
		g.leave(c, err)
	}()
	if err := c.checkRequest(ctx, request); err != nil {
		return nil, err
	}
	switch request.(type) {
	case *v3lockpb.LockRequest, *v3electionpb.CampaignRequest:
		waiting, follow, stop := c.whileAllowed(ctx)
		defer stop()
		go follow(request)
		ctx = waiting
	}
	response, err := handle(ctx, request)
	if err == nil {
		err = c.checkReply(ctx, request, response)
	}
	if _, reads := request.(*pb.RangeRequest); reads && errors.Is(err, errEnded) { // the client logs in and repeats it
		err = rpctypes.ErrGRPCInvalidAuthToken
	}
	if errors.Is(err, rpctypes.ErrGRPCPermissionDenied) && c.CatchUp(ctx) == nil && !c.Rights().allowRequest(request) {
		return nil, c.Denial() // the cluster knew first
	} else if err != nil {
		return nil, err
	}
	return response, nil
}

// checkReply checks a request again if its reply shows keys. The handler may have waited, and then read newer ones.
func (c *Caller) checkReply(ctx context.Context, request, response any) error {
	refusal := errLostRight
	switch q := request.(type) {
	case *pb.RangeRequest, *v3electionpb.LeaderRequest, *pb.LeaseTimeToLiveRequest:
		refusal = c.Denial()
	case *pb.TxnRequest, *pb.DeleteRangeRequest:
	case *pb.PutRequest:
		if !q.GetPrevKv() {
			return nil
		}
	default:
		return nil
	}
	if err := c.CatchUp(ctx); err != nil {
		return err
	}
	if !c.Rights().allowRequest(request) {
		return refusal
	}
	err := c.checkShown(ctx, shownBy(request, response), refusal)
	if err != nil && refusal == errLostRight { // any other error would say that a write had no effect
		return refusal
	}
	return err
}

// Stream is a grpc.StreamServerInterceptor.
func (g *Guard) Stream(service any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	if isPublic(info.FullMethod) {
		return handle(service, stream)
	}
	ctx, c, err := g.admit(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	defer func() { g.leave(c, err) }()
	opening := c.Opening()
	allowed, follow, stop := c.whileAllowed(ctx)
	defer stop()
	if info.IsClientStream {
		follow = nil
	}
	guarded := &guardedStream{ServerStream: stream, ctx: allowed, caller: c, follow: follow}
	err = handle(service, guarded)
	c.noteRefusal(ctx, info.FullMethod, guarded.request, err)
	if info.FullMethod == v3electionpb.Election_Observe_FullMethodName && errors.Is(err, c.Denial()) {
		return cmp.Or(opening.LoginDue(ctx), err)
	}
	if info.FullMethod == pb.Watch_Watch_FullMethodName && errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
		return errEnded // the token was revoked a moment ago; clients would give up their watchers at the other error
	}
	return err
}

// guardedStream checks each request, and sends nothing after its context has ended.
type guardedStream struct {
	grpc.ServerStream
	ctx     context.Context
	caller  *Caller
	follow  func(request any) // nil unless the stream answers a single request
	request any               // that request
}

func (s *guardedStream) Context() context.Context { return s.ctx }

func (s *guardedStream) RecvMsg(request any) error {
	err := s.ServerStream.RecvMsg(request)
	if err == nil {
		err = s.caller.checkRequest(s.ctx, request)
	}
	if renewal, ok := request.(*pb.LeaseKeepAliveRequest); ok && errors.Is(err, s.caller.Denial()) {
		err = s.caller.guard.checkOpenRenewal(s.ctx, renewal.GetID(), err)
	}
	if s.follow != nil {
		s.request = request
	}
	if err == nil && s.follow != nil {
		go s.follow(request)
	}
	return err
}

func (s *guardedStream) SendMsg(response any) error {
	if s.ctx.Err() != nil {
		return store.Failure(context.Cause(s.ctx))
	}
	if err := s.caller.checkReply(s.ctx, s.request, response); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(response)
}
