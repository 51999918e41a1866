package client

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

// readTrees reads nodes and all below them that the client may read.
func (s *cacheStep) readTrees(ctx context.Context, level []string) error {
	for len(level) > 0 {
		children, err := s.readLevel(ctx, level)
		if err != nil {
			return err
		}
		refused := slices.DeleteFunc(level, func(path string) bool { return !s.read[path].refused })
		readable, err := s.findReadable(ctx, refused)
		if err != nil {
			return err
		}
		level = append(children, readable...)
	}
	return nil
}

// readLevel reads nodes, and returns the paths of their children. It does not transfer data that the cache has already.
func (s *cacheStep) readLevel(ctx context.Context, paths []string) (children []string, err error) {
	addChildren := func(path string, reply *sdk.Message) {
		for _, name := range reply.Result.Children {
			children = append(children, sdk.JoinPath(path, name))
		}
	}
	var known, unread []string
	for _, path := range paths {
		if _, ok := s.known[path]; ok && !watchext.IsSystem(path) {
			known = append(known, path)
		} else {
			unread = append(unread, path)
		}
	}
	// Unlike exists, getChildren2 needs the same right as getData.
	err = s.askEach(ctx, sdk.OpGetChildren2, known, func(path string, reply *sdk.Message) {
		node, stat := s.known[path], reply.Result.Stat
		if reply.Code != sdk.OK || !sameWrite(node.Stat, stat) {
			unread = append(unread, path)
			return
		}
		node.Stat = stat
		s.read[path] = reading{node: &node, upTo: stat.Mzxid}
		addChildren(path, reply)
	})
	if err != nil {
		return nil, err
	}
	err = s.readNodes(ctx, unread)
	if err != nil {
		return nil, err
	}
	parents := slices.DeleteFunc(unread, func(path string) bool {
		node := s.read[path].node
		return node == nil || node.Stat.NumChildren == 0
	})
	err = s.askEach(ctx, sdk.OpGetChildren2, parents, addChildren)
	return children, err
}

// sameWrite reports whether two stats describe the same write of a node's data. The zxids alone do not prove that, because
// a restored ZooKeeper ensemble uses zxids again.
func sameWrite(a, b sdk.Stat) bool {
	return a.Czxid == b.Czxid && a.Mzxid == b.Mzxid && a.Mtime == b.Mtime && a.Version == b.Version && a.DataLength == b.DataLength
}

// findReadable returns the topmost readable nodes below the nodes that the client may not read.
func (s *cacheStep) findReadable(ctx context.Context, refused []string) (paths []string, err error) {
	if !s.cache.client.memory.continuity.extended() {
		return nil, nil
	}
	for chunk := range slices.Chunk(refused, readsAtOnce) {
		found, zxids, failures := make([][]string, len(chunk)), make([]int64, len(chunk)), make([]error, len(chunk))
		var calls sync.WaitGroup
		for i, path := range chunk {
			calls.Go(func() { found[i], zxids[i], failures[i] = s.cache.listReadable(ctx, path) })
		}
		calls.Wait()
		err = cmp.Or(cmp.Or(failures...), s.collect())
		if err != nil {
			return nil, err
		}
		s.horizon = max(s.horizon, slices.Max(zxids))
		paths = append(paths, slices.Concat(found...)...)
	}
	slices.Sort(paths)
	return slices.Compact(paths), nil // after a reconnect, another server repeats the first pages
}

// listReadable asks the server for the topmost readable nodes below a node. It also returns the zxid of the last reply.
func (k *Cache) listReadable(ctx context.Context, parent string) (paths []string, zxid int64, err error) {
	for cursor := "first"; cursor != ""; {
		reply, err := k.client.do(ctx, &sdk.Op{Kind: sdk.OpMultiRead, Ops: []sdk.Op{
			{Kind: sdk.OpGetChildren, Path: watchext.Marker(k.root, 0)},
			{Kind: sdk.OpGetData, Path: parent},
			{Kind: sdk.OpGetData, Path: sdk.JoinPath(k.root, cursor)},
		}}, nil)
		if err != nil && reply.Code != sdk.CodeNoAuth {
			return nil, 0, err
		}
		results := reply.Result.Multi
		if len(results) != 2 { // ZooKeeper, or a frontend without a grant for the node
			break
		}
		for _, path := range results[0].Children {
			paths = append(paths, strings.Clone(path))
		}
		cursor, zxid = string(results[1].Data), reply.Zxid
	}
	return paths, zxid, nil
}
