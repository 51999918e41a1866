//go:build unix

package conform

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A feed skips changes only if one of them passes its filter, and no snapshot has shown it.
func TestSkips(t *testing.T) {
	node, dir, err := openCore(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	defer node.Close()
	zxid, err := newTrial(Subject{}, node).change(t.Context(), 2, 1)
	if err != nil {
		t.Fatal(err)
	}
	for pattern, want := range map[string]bool{"/conform": true, "/other/**": false} {
		if got := skips(t.Context(), node, node.Follow, sdk.Following{From: zxid, Paths: []string{pattern}}, zxid-1); got != want {
			t.Errorf("%s: %v", pattern, got)
		}
	}
	w := newWitness(node, &safety{})
	from, err := readSnapshot(t.Context(), w, "/")
	if err != nil {
		t.Fatal(err)
	}
	feed, err := w.Follow(t.Context(), sdk.Following{From: from})
	if err != nil {
		t.Fatal(err)
	}
	defer feed.Close()
	if first := w.followed(0)[0]; first.skips {
		t.Errorf("after a snapshot: %+v", first)
	}
}

// mirror takes a snapshot, and follows from its zxid. "subtree" does so for a part of the tree, "ends" leaves it to the
// server to start it again after an error, and "floor" reads all changes that the server still has instead.
type mirror string

func (m mirror) Name() string { return string(m) }

func (m mirror) Serve(ctx context.Context, host sdk.Host) error {
	for {
		err := m.follow(ctx, host)
		if ctx.Err() != nil {
			return nil
		}
		if m == "ends" {
			return err
		}
	}
}

func (m mirror) follow(ctx context.Context, host sdk.Host) error {
	root, want := "/", sdk.Following{}
	if m == "subtree" {
		root, want.Paths = "/app", []string{"/app/**"}
	}
	var err error
	if m == "floor" {
		var status sdk.Status
		status, err = host.Status(ctx)
		want.From = status.Floor
	} else {
		want.From, err = readSnapshot(ctx, host, root)
	}
	if err != nil {
		return err
	}
	var feed sdk.Feed
	if m == "ends" {
		feed, err = host.FollowAs(ctx, nil, want)
	} else {
		feed, err = host.Follow(ctx, want)
	}
	if err != nil {
		return err
	}
	defer feed.Close()
	for got := make([]sdk.Transaction, 64); err == nil; {
		_, err = feed.Next(ctx, got)
	}
	return err
}

func readSnapshot(ctx context.Context, host sdk.Host, root string) (zxid int64, err error) {
	snapshot, err := host.Snapshot(ctx, root)
	if err != nil {
		return 0, err
	}
	defer snapshot.Close()
	for nodes := make([]sdk.Change, 64); err == nil; {
		_, err = snapshot.Next(ctx, nodes)
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return snapshot.Zxid(), err
}
