package spaces

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Hide returns a host whose feeds and snapshots leave out the nodes of spaces. Its sessions are those of host. Of the
// other methods it has only Status and Sync, because another could show those nodes.
func Hide(host sdk.Host) sdk.Host { return outside{Host: host} }

type outside struct {
	sdk.UnimplementedHost
	Host sdk.Host
}

// Open implements sdk.Host.
func (o outside) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	return o.Host.Open(ctx, login)
}

// Status implements sdk.Host.
func (o outside) Status(ctx context.Context) (sdk.Status, error) { return o.Host.Status(ctx) }

// Sync implements sdk.Host.
func (o outside) Sync(ctx context.Context) error { return o.Host.Sync(ctx) }

func inSpace(c sdk.Change) bool { return c.InSpace }

// Follow implements sdk.Host.
func (o outside) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	want.Patient = true // the adapter follows the outages itself
	all, err := o.Host.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	return &feed{Feed: all}, nil
}

// feed is a feed without the changes in spaces.
type feed struct {
	sdk.Feed
	shortened int64 // the zxid of the first transaction that has lost a change; 0 for none
}

// Next implements sdk.Feed. A transaction of which nothing is left is dropped, or is a progress mark if it comes last.
func (f *feed) Next(ctx context.Context, dst []sdk.Transaction) (kept int, err error) {
	n, err := f.Feed.Next(ctx, dst)
	for i, t := range dst[:n] {
		if slices.ContainsFunc(t.Changes, inSpace) {
			if f.shortened == 0 {
				f.shortened = t.Zxid
			}
			if t.Changes = slices.DeleteFunc(slices.Clone(t.Changes), inSpace); len(t.Changes) == 0 { // the host shares the list
				if t = (sdk.Transaction{Zxid: t.Zxid}); i < n-1 {
					continue
				}
			}
		}
		dst[kept] = t
		kept++
	}
	clear(dst[kept:n])
	return kept, err
}

// Shortened reports whether a feed has left out changes of the transaction zxid, which must be the first one that it has
// read. That transaction may have had more changes when it was read before its subtree became a space.
func Shortened(from sdk.Feed, zxid int64) bool {
	f, hides := from.(*feed)
	return hides && f.shortened == zxid
}

// Snapshot implements sdk.Host.
func (o outside) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	all, err := o.Host.Snapshot(ctx, path)
	if err != nil {
		return nil, err
	}
	return snapshot{all}, nil
}

// snapshot is a snapshot without the nodes of spaces.
type snapshot struct{ sdk.Snapshot }

// Next implements sdk.Snapshot.
func (s snapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	for {
		n, err := s.Snapshot.Next(ctx, dst)
		if kept := len(slices.DeleteFunc(dst[:n], inSpace)); kept > 0 || n == 0 || err != nil {
			return kept, err
		}
	}
}
