// Package kv is etcd's KV service: ranges, puts, deletes, transactions and compaction.
//
// It translates each request to an sdk.KeyTxn. The member answers one that only reads, and the cluster evaluates one that
// writes.
package kv

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// chunkBytes limits the values in one message of RangeStream.
const chunkBytes = 1 << 20

// Service implements pb.KVServer.
type Service struct {
	pb.UnimplementedKVServer
	limits  Limits
	store   *store.Store
	cluster *cluster.Monitor
	writer  *writer
}

// New returns the service for a store.
func New(s *store.Store, monitor *cluster.Monitor, limits Limits) *Service {
	return &Service{limits: limits, store: s, cluster: monitor, writer: &writer{store: s}}
}

// Range implements pb.KVServer.
func (s *Service) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := checkRange(r); err != nil {
		return nil, err
	}
	result, err := read(ctx, s.store, &sdk.KeyTxn{Then: []sdk.KeyStep{rangeStep(r)}}, !r.GetSerializable())
	if err != nil {
		return nil, err
	}
	return rangeResponse(&result.Steps[0], s.cluster.Header(result.Revision)), nil
}

// RangeStream implements pb.KVServer.
func (s *Service) RangeStream(r *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	last, err := s.Range(stream.Context(), r)
	if err != nil {
		return err
	}
	err = client.CallOf(stream.Context()).SendParts(func() error { return sendChunks(stream, last) })
	if err != nil {
		return err
	}
	return stream.Send(&pb.RangeStreamResponse{RangeResponse: last})
}

// sendChunks sends the keys of a response and removes them from it, except those of the last chunk.
func sendChunks(stream grpc.ServerStreamingServer[pb.RangeStreamResponse], last *pb.RangeResponse) error {
	for size, end := 0, 0; end < len(last.Kvs)-1; {
		size += len(last.Kvs[end].GetKey()) + len(last.Kvs[end].GetValue())
		if end++; size < chunkBytes {
			continue
		}
		if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: &pb.RangeResponse{Kvs: last.Kvs[:end]}}); err != nil {
			return err
		}
		last.Kvs, size, end = last.Kvs[end:], 0, 0
	}
	return nil
}

// Put implements pb.KVServer.
func (s *Service) Put(ctx context.Context, r *pb.PutRequest) (*pb.PutResponse, error) {
	size := proto.Size(r)
	if size > s.limits.MaxRequestBytes {
		return nil, s.refuseLarge(string(r.GetKey()))
	}
	if err := checkPut(r); err != nil {
		return nil, err
	}
	result, err := s.writer.write(ctx, &sdk.KeyTxn{Then: []sdk.KeyStep{putStep(r)}}, size)
	if err != nil {
		return nil, err
	}
	return putResponse(&result.Steps[0], s.cluster.Header(result.Revision)), nil
}

func (s *Service) refuseLarge(key string) error {
	s.store.RefuseLarge(key)
	return rpctypes.ErrGRPCRequestTooLarge
}

// DeleteRange implements pb.KVServer.
func (s *Service) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	txn, err := s.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}}}})
	if err != nil {
		return nil, err
	}
	response := txn.Responses[0].GetResponseDeleteRange()
	response.Header = txn.Header
	return response, nil
}

// Txn implements pb.KVServer.
func (s *Service) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	err := s.limits.checkRequest(r)
	if err != nil {
		return nil, err
	}
	var result *sdk.KeyResult
	txn := keyTxn(r)
	if hasStep(txn, isWrite) {
		size := proto.Size(r)
		if size > s.limits.MaxRequestBytes {
			return nil, s.refuseLarge(firstPut(r))
		}
		result, err = s.writer.write(ctx, txn, size)
	} else {
		result, err = read(ctx, s.store, txn, !isSerializable(r))
	}
	if err != nil {
		return nil, err
	}
	return txnResponse(txn, result, s.cluster.Header(result.Revision)), nil
}

// Compact implements pb.KVServer.
func (s *Service) Compact(ctx context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	err := s.store.Update(ctx, func(root *store.Root) error {
		switch revision := r.GetRevision(); {
		case revision == 0 && root.Compacted == 0:
			return store.ErrUnchanged
		case revision <= root.Compacted && root.Compacted <= root.Revision:
			return rpctypes.ErrGRPCCompacted
		case revision > root.Revision:
			return rpctypes.ErrGRPCFutureRev
		}
		root.CompactedBefore = root.Compacted
		root.Compacted = r.GetRevision()
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.CompactionResponse{Header: s.cluster.Header(s.store.Revision())}, nil
}
