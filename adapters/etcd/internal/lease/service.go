// Package lease is etcd's Lease service. Its leases are those of the cluster, so any member can renew them, and they outlast
// every restart.
package lease

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

const (
	second = 1000 // in the milliseconds of the cluster's leases
	// MinTTL is the shortest lease in seconds, as in etcd with its default timeouts.
	MinTTL = 2
	// maxRenewals limits the renewals of one stream that wait for the cluster.
	maxRenewals = 256
	// renewalBytes is about the memory that each of them takes.
	renewalBytes = 4 << 10
)

// Service implements pb.LeaseServer.
type Service struct {
	pb.UnimplementedLeaseServer
	Store   *store.Store
	Cluster *cluster.Monitor
}

// LeaseGrant implements pb.LeaseServer.
func (s *Service) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	switch {
	case r.GetTTL() > sdk.MaxLeaseTTLAtLevel4/second:
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	case r.GetID() < 0:
		return nil, status.Error(codes.InvalidArgument, "etcdserver: the ID of a lease must not be negative")
	}
	ttl := max(r.GetTTL(), MinTTL)
	reply, header, err := s.write(ctx, sdk.Op{Kind: sdk.OpGrantLease, Lease: r.GetID(), TTL: ttl * second, ACL: auth.CallerOf(ctx).LeaseACL()})
	switch {
	case reply.Code == sdk.CodeNodeExists:
		return nil, rpctypes.ErrGRPCLeaseExist
	case reply.Code == sdk.CodeTooLarge:
		return nil, rpctypes.ErrGRPCRequestTooManyRequests
	case err != nil:
		return nil, err
	}
	return &pb.LeaseGrantResponse{Header: header, ID: reply.Result.Attributes.Lease, TTL: ttl}, nil
}

// LeaseRevoke implements pb.LeaseServer.
func (s *Service) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	_, header, err := s.write(ctx, sdk.Op{Kind: sdk.OpRevokeLease, Lease: r.GetID()})
	if err != nil {
		return nil, err
	}
	return &pb.LeaseRevokeResponse{Header: header}, nil
}

// write carries out an operation, and returns its reply and a header with the revision right after it.
func (s *Service) write(ctx context.Context, op sdk.Op) (reply sdk.Message, header *pb.ResponseHeader, err error) {
	timeout := store.Timeout
	if op.Kind == sdk.OpRevokeLease {
		timeout = s.Store.DeleteTimeout(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	before, err := s.Store.Status(ctx)
	if err != nil {
		return reply, nil, store.Failure(err)
	}
	replies, err := s.Store.Write(ctx, op)
	if err != nil {
		return reply, nil, err
	}
	if err := store.Refusal(&replies[0]); err != nil {
		return replies[0], nil, err
	}
	revision, err := s.Store.RevisionAfter(ctx, replies[0].Zxid, before.Revision, before.Zxid)
	return replies[0], s.Cluster.Header(revision), store.Failure(err)
}

// LeaseKeepAlive implements pb.LeaseServer. It renews several leases at a time, because a client sends all its renewals in
// one stream. The goroutine that receives ends with the stream.
func (s *Service) LeaseKeepAlive(stream grpc.BidiStreamingServer[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]) error {
	ctx, fail := context.WithCancelCause(stream.Context())
	defer fail(nil)
	responses := make(chan *pb.LeaseKeepAliveResponse)
	go func() {
		defer client.CallOf(ctx).Catch(fail)
		var renewing sync.WaitGroup
		err := s.receive(ctx, stream, &renewing, responses, fail)
		renewing.Wait()
		fail(err)
	}()
	for {
		select {
		case response := <-responses:
			if err := stream.Send(response); err != nil {
				return err
			}
		case <-ctx.Done():
			if errors.Is(context.Cause(ctx), io.EOF) {
				return nil
			}
			return store.Failure(context.Cause(ctx))
		}
	}
}

// receive starts a renewal for each request, until the stream or ctx ends.
func (s *Service) receive(
	ctx context.Context, stream grpc.BidiStreamingServer[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse],
	renewing *sync.WaitGroup, responses chan<- *pb.LeaseKeepAliveResponse, fail context.CancelCauseFunc,
) error {
	places, call := make(chan struct{}, maxRenewals), client.CallOf(ctx)
	for ctx.Err() == nil {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		places <- struct{}{}
		if call.Crowded() {
			renewing.Wait() // the earlier renewals make room
		}
		if err := call.Keep(renewalBytes); err != nil {
			return err
		}
		renewing.Go(func() {
			defer call.Catch(fail)
			defer func() { _ = call.Keep(-renewalBytes); <-places }()
			response, err := s.renew(ctx, request.GetID())
			if err != nil {
				fail(err)
				return
			}
			select {
			case responses <- response:
			case <-ctx.Done():
			}
		})
	}
	return nil
}

// renew renews a lease. The TTL in the response is 0 if the lease has ended.
func (s *Service) renew(ctx context.Context, id int64) (*pb.LeaseKeepAliveResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	replies, err := s.Store.Renew(ctx, id)
	if err != nil {
		return nil, err
	}
	response := &pb.LeaseKeepAliveResponse{Header: s.Cluster.Header(s.Store.Revision()), ID: id}
	if replies[0].Code == sdk.CodeNoLease {
		return response, nil
	}
	if err := store.Refusal(&replies[0]); err != nil {
		return nil, err
	}
	response.TTL = replies[0].Result.Attributes.TTL / second
	return response, nil
}

// read answers a read linearizably.
func (s *Service) read(ctx context.Context, op sdk.Op) (*sdk.Message, *pb.ResponseHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	root, err := s.Store.Sync(ctx)
	if err != nil {
		return nil, nil, err
	}
	var replies []sdk.Message
	err = client.CallOf(ctx).Read(ctx, func(ctx context.Context) (err error) {
		replies, err = s.Store.Read(ctx, op)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return &replies[0], s.Cluster.Header(root.Revision), nil
}

// LeaseTimeToLive implements pb.LeaseServer.
func (s *Service) LeaseTimeToLive(ctx context.Context, r *pb.LeaseTimeToLiveRequest) (*pb.LeaseTimeToLiveResponse, error) {
	op := sdk.Op{Kind: sdk.OpGetLease, Lease: r.GetID()}
	if !r.GetKeys() {
		op.Limit = -1
	}
	reply, header, err := s.read(ctx, op)
	if err != nil {
		return nil, err
	}
	response := &pb.LeaseTimeToLiveResponse{Header: header, ID: r.GetID(), TTL: -1}
	if reply.Code == sdk.CodeNoLease {
		return response, nil
	}
	if err := store.Refusal(reply); err != nil {
		return nil, err
	}
	ttl, age := reply.Result.Attributes.TTL, time.Since(time.UnixMilli(reply.Result.Stat.Mtime)).Milliseconds()
	if -age < sdk.LeaseHold { // it is a difference of the clocks
		age = max(age, 1) // as in etcd, some time has always passed, so a new lease of 90 s has 89 left
	}
	response.GrantedTTL, response.TTL = ttl/second, max(ttl-age, 0)/second
	caller := auth.CallerOf(ctx)
	for _, path := range reply.Result.Children {
		if key, ok := s.Store.Root.Key(path); ok && r.GetKeys() {
			if !caller.Rights().Allow(sdk.KeySpan{Start: key}, sdk.PermRead) {
				return nil, caller.Denial()
			}
			response.Keys = append(response.Keys, []byte(key))
		}
	}
	return response, nil
}

// LeaseLeases implements pb.LeaseServer. It lists the leases of all frontends. A caller that owns its leases gets those that
// it may use.
func (s *Service) LeaseLeases(ctx context.Context, _ *pb.LeaseLeasesRequest) (*pb.LeaseLeasesResponse, error) {
	reply, header, err := s.read(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: sdk.LeasesRoot})
	if err == nil && reply.Code != sdk.CodeNoNode {
		err = store.Refusal(reply)
	}
	if err != nil {
		return nil, err
	}
	response := &pb.LeaseLeasesResponse{Header: header}
	for _, name := range reply.Result.Children {
		if id, err := strconv.ParseInt(name, 10, 64); err == nil {
			response.Leases = append(response.Leases, &pb.LeaseStatus{ID: id})
		}
	}
	if caller := auth.CallerOf(ctx); caller.OwnsLeases() && !caller.Rights().Root() {
		response.Leases, err = s.usable(ctx, response.Leases)
	}
	return response, err
}

// usable returns those of some leases that the caller may renew.
func (s *Service) usable(ctx context.Context, all []*pb.LeaseStatus) (own []*pb.LeaseStatus, _ error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	for part := range slices.Chunk(all, maxRenewals) {
		ops := make([]sdk.Op, len(part))
		for i, lease := range part {
			ops[i] = sdk.Op{Kind: sdk.OpGetLease, Lease: lease.GetID(), Limit: -1}
		}
		replies, err := s.Store.Read(ctx, ops...)
		if err != nil {
			return nil, err
		}
		for i := range replies {
			if replies[i].Code == sdk.OK {
				own = append(own, part[i])
			}
		}
	}
	return own, nil
}
