package httptasks

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/sdk"
)

// A task reads or writes at most so many nodes, and reads at most so many bytes.
const (
	maxNodes = 10_000
	maxRead  = 64 << 20
)

// errLimit says that a task has reached maxNodes or maxRead.
var errLimit = errors.New("the task has reached its limit")

// session offers the methods of sdk/client for the caller of a request, and counts the bytes that it reads.
type session struct {
	caller http.Caller
	read   atomic.Int64
}

// InServer tells package dirimport that the session can send Keeper's operations.
func (*session) InServer() {}

// Do carries out one operation. Its error names the path.
func (s *session) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	result, err := s.caller.Do(ctx, op)
	if err != nil && op.Path != "" {
		return result, fmt.Errorf("%s: %w", op.Path, err)
	}
	size := len(result.Data)
	for _, name := range result.Children {
		size += len(op.Path) + len(name)
	}
	if size > 0 && s.read.Add(int64(size)) > maxRead {
		return sdk.Result{}, errLimit
	}
	return result, err
}

// Multi carries out a transaction. Its error names the path of the operation that has failed.
func (s *session) Multi(ctx context.Context, ops ...sdk.Op) ([]sdk.OpResult, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: ops})
	if r := result.Refusal; r != nil {
		return result.Multi, fmt.Errorf("%s: %w", r.Path, r)
	}
	for i := range result.Multi {
		if code := result.Multi[i].Code; code != sdk.OK && code != sdk.CodeRuntimeInconsistency {
			return result.Multi, fmt.Errorf("%s: %w", ops[i].Path, code)
		}
	}
	return result.Multi, err
}

// Exists reports whether there is a node.
func (s *session) Exists(ctx context.Context, path string) (sdk.Stat, bool, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpExists, Path: path})
	if errors.Is(err, sdk.CodeNoNode) {
		return sdk.Stat{}, false, nil
	}
	return result.Stat, err == nil, err
}

// Get reads the data of a node.
func (s *session) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path})
	return result.Data, result.Stat, err
}

// GetACL reads the ACL of a node.
func (s *session) GetACL(ctx context.Context, path string) ([]sdk.ACL, sdk.Stat, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: path})
	return result.ACL, result.Stat, err
}

// Children lists the children of a node. The names are a copy, which the caller may change.
func (s *session) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpGetChildren2, Path: path})
	return append([]string(nil), result.Children...), result.Stat, err
}

// Sync waits until the member has applied every acknowledged write.
func (s *session) Sync(ctx context.Context, path string) error {
	_, err := s.Do(ctx, sdk.Op{Kind: sdk.OpSync, Path: path})
	return err
}

// LastZxid returns the zxid of the last reply.
func (s *session) LastZxid() int64 { return s.caller.LastZxid() }

// Reconfig implements access.Conn.
func (s *session) Reconfig(ctx context.Context, change sdk.Reshape) (string, sdk.Stat, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpReconfig, Members: &change})
	return string(result.Data), result.Stat, err
}

// Set writes the data of a node.
func (s *session) Set(ctx context.Context, path string, data []byte, version int32) (sdk.Stat, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpSetData, Path: path, Data: data, Version: version})
	return result.Stat, err
}

// Create creates a node.
func (s *session) Create(ctx context.Context, path string, data []byte, mode sdk.CreateMode, acl []sdk.ACL) (string, error) {
	result, err := s.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, Mode: mode, ACL: acl})
	return result.Path, err
}
