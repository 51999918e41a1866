package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

const (
	readsAtOnce = 64   // nodes that a cache reads without waiting for the replies
	maxBusy     = 4096 // nodes that a cache names in one multiRead
)

// readPending reads what the pending events name. Afterwards, the events that have come meanwhile are pending.
func (s *cacheStep) readPending(ctx context.Context, round int) error {
	events := s.pending
	s.pending = nil
	lost := map[string]bool{}
	for _, e := range events {
		if e.Kind == EventLost {
			lost[e.Path] = true
		}
	}
	var nodes, trees []string
	seen := map[string]bool{}
	for _, e := range events {
		switch parent, _ := sdk.SplitPath(e.Path); {
		case seen[e.Path], belowAny(parent, lost):
		case lost[e.Path]:
			trees = append(trees, e.Path)
		default:
			nodes = append(nodes, e.Path)
		}
		seen[e.Path] = true
	}
	s.dropTrees(lost)
	err := s.readTrees(ctx, trees)
	if err != nil {
		return err
	}
	if round > 1 && s.cache.client.memory.continuity.extended() {
		return s.readBusy(ctx, nodes)
	}
	return s.readNodes(ctx, nodes)
}

// belowAny reports whether a path or one of its ancestors is among the roots.
func belowAny(path string, roots map[string]bool) bool {
	for ; path != "" && len(roots) > 0; path, _ = sdk.SplitPath(path) {
		if roots[path] {
			return true
		}
	}
	return false
}

// dropTrees takes the nodes of some subtrees for gone, until the step reads them again.
func (s *cacheStep) dropTrees(roots map[string]bool) {
	if len(roots) == 0 {
		return
	}
	for path := range s.read {
		if belowAny(path, roots) {
			s.read[path] = reading{}
		}
	}
	for path := range s.cache.nodes { // without the lock, because only this goroutine changes them
		if belowAny(path, roots) {
			s.read[path] = reading{}
		}
	}
}

func (s *cacheStep) readNodes(ctx context.Context, paths []string) error {
	return s.askEach(ctx, sdk.OpGetData, paths, func(path string, reply *sdk.Message) {
		s.read[path] = reading{refused: reply.Code == sdk.CodeNoAuth}
		if r := &reply.Result; reply.Code == sdk.OK {
			s.read[path] = reading{node: &Node{Path: path, Data: r.Data, Stat: r.Stat}, upTo: r.Stat.Mzxid}
		}
	})
}

// askEach sends a read for each path, and passes the replies to use in that order. It is no error that a node is gone, or
// that the client may not read it.
func (s *cacheStep) askEach(ctx context.Context, kind sdk.OpKind, paths []string, use func(string, *sdk.Message)) error {
	for chunk := range slices.Chunk(paths, readsAtOnce) {
		replies, failures := make([]sdk.Message, len(chunk)), make([]error, len(chunk))
		var calls sync.WaitGroup
		for i, path := range chunk {
			calls.Go(func() { replies[i], failures[i] = s.cache.client.do(ctx, &sdk.Op{Kind: kind, Path: path}, nil) })
		}
		calls.Wait()
		for i, err := range failures {
			if err != nil && !errors.Is(err, sdk.CodeNoNode) && !errors.Is(err, sdk.CodeNoAuth) {
				return err
			}
			s.horizon = max(s.horizon, replies[i].Zxid)
			use(chunk[i], &replies[i])
		}
		err := s.collect()
		if err != nil {
			return err
		}
	}
	return nil
}

// readChanged asks the server for all nodes that have changed since the first pending event, as they are at one moment. So
// the step can end although the writers are faster than a round trip. If the server declines, the events stay pending.
func (s *cacheStep) readChanged(ctx context.Context) error {
	c := s.cache.client
	first := slices.IndexFunc(s.pending, func(e sdk.Event) bool { return e.Zxid > 0 })
	if first < 0 || !c.memory.continuity.extended() {
		return nil
	}
	marker := sdk.Op{Kind: sdk.OpGetChildren, Path: watchext.Marker(s.cache.root, s.pending[first].Zxid-1)}
	reply, err := c.do(ctx, &sdk.Op{Kind: sdk.OpMultiRead, Ops: []sdk.Op{marker}}, nil)
	if err != nil && reply.Code == sdk.OK {
		return err
	}
	results := reply.Result.Multi
	if len(results) == 0 || results[0].Code != sdk.OK || len(results) != 1+len(results[0].Children) {
		return nil
	}
	err = s.noteResults(results[0].Children, results[1:], reply.Zxid)
	for _, e := range s.pending { // the server leaves out a node that is hidden, or deleted below a hidden node
		inList := e.Zxid > 0 && e.Zxid <= reply.Zxid && e.Path != s.cache.root && !watchext.IsSystem(e.Path)
		if inList && s.read[e.Path].upTo < reply.Zxid {
			s.read[e.Path] = reading{unlisted: reply.Zxid}
		}
	}
	return err
}

// readBusy reads nodes at one moment, together with those of the earlier rounds, which the writers are likely to change
// again. So the step can end although the nodes are too large for readChanged.
func (s *cacheStep) readBusy(ctx context.Context, paths []string) error {
	for _, path := range paths {
		s.busy[path] = true
	}
	paths = slices.Sorted(maps.Keys(s.busy))
	if len(paths) > maxBusy {
		clear(s.busy)
	}
	for chunk := range slices.Chunk(paths, maxBusy) {
		reads := make([]sdk.Op, len(chunk))
		for i, path := range chunk {
			reads[i] = sdk.Op{Kind: sdk.OpGetData, Path: path}
		}
		var err error
		reply, _ := s.cache.client.do(ctx, &sdk.Op{Kind: sdk.OpMultiRead, Ops: reads}, nil) // the results show a failure
		if len(reply.Result.Multi) == len(chunk) {
			err = s.noteResults(chunk, reply.Result.Multi, reply.Zxid)
		} else { // the request or the reply is too long, or the single reads report the failure
			clear(s.busy)
			err = s.readNodes(ctx, chunk)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// noteResults keeps what a multiRead has found at a zxid, and takes the events that came before it.
func (s *cacheStep) noteResults(paths []string, results []sdk.OpResult, zxid int64) error {
	s.horizon = max(s.horizon, zxid)
	for i, r := range results {
		path, read := strings.Clone(paths[i]), reading{upTo: zxid}
		if r.Code == sdk.OK { // with copies, so that one node does not keep the whole reply in memory
			read.node = &Node{Path: path, Data: slices.Clone(r.Data), Stat: r.Stat}
		}
		s.read[path] = read
	}
	return s.collect()
}
