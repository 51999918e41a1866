package maintenance

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// hashPage is the number of keys that hash reads at a time.
const hashPage = 1000

// emptyHash stands for the checksum 0 of an empty store. Clients take 0 for a missing hash.
const emptyHash = 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// HashKV implements pb.MaintenanceServer. The hash covers the keys at one revision, and not their history.
func (s *Service) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	sum, revision, err := s.hash(ctx, max(r.GetRevision(), 0))
	if err != nil {
		return nil, err
	}
	shared := s.Store.Shared()
	compacted := shared.Compacted
	if r.GetRevision() > 0 && r.GetRevision() == compacted { // as in etcd, a compaction does not change the answer for its revision
		compacted = shared.CompactedBefore
	}
	response := &pb.HashKVResponse{Header: s.header(), Hash: sum, HashRevision: revision, CompactRevision: cmp.Or(compacted, -1)}
	if r.GetRevision() <= 0 { // older clients take the revision of the hash from the header
		response.Header.Revision = revision
	}
	return response, nil
}

// Hash implements pb.MaintenanceServer.
func (s *Service) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	sum, revision, err := s.hash(ctx, 0)
	if err != nil {
		return nil, err
	}
	return &pb.HashResponse{Header: s.Monitor.Header(revision), Hash: sum}, nil
}

// hash returns the checksum of all keys at a revision, or with 0 at the newest, and that revision.
func (s *Service) hash(ctx context.Context, revision int64) (sum uint32, _ int64, _ error) {
	var head []byte
	for span, limit := sdk.KeyPrefix(""), int64(hashPage); ; {
		read := &sdk.KeyTxn{Then: []sdk.KeyStep{{Kind: sdk.KeyGet, Span: span, Query: sdk.KeyQuery{Limit: limit}}}}
		result, err := s.Store.ReadKeys(ctx, revision, read)
		switch {
		case errors.Is(err, sdk.CodeTooLarge) && limit > 1:
			limit /= 2
			continue
		case errors.Is(err, sdk.CodeFuture):
			return 0, 0, rpctypes.ErrGRPCFutureRev
		case errors.As(err, new(*sdk.KeysCompactedError)):
			return 0, 0, rpctypes.ErrGRPCCompacted
		case err != nil:
			return 0, 0, store.Failure(err)
		}
		page := &result.Steps[0]
		revision = result.Revision
		for _, k := range page.Keys {
			head = head[:0]
			for _, number := range [...]int64{k.Created, k.Modified, k.Writes, k.Lease, int64(len(k.Key)), int64(len(k.Data))} {
				head = binary.BigEndian.AppendUint64(head, uint64(number))
			}
			head = append(head, k.Key...)
			sum = crc32.Update(crc32.Update(sum, castagnoli, head), castagnoli, k.Data)
		}
		if !page.More {
			return cmp.Or(sum, emptyHash), revision, nil
		}
		span.Start = page.Keys[len(page.Keys)-1].Key + "\x00"
	}
}
