package auth

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// OpenRenewal is the entry in the ACL of a lease that any client of the port may renew, because the etcd from which it was
// copied checked no renewal. As a part of the lease it reaches every member and backup, and ends with the lease. It gives
// no right in the cluster, where every client may read the node of a lease.
var OpenRenewal = sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: "etcd-open-renewal"}}

// checkOpenRenewal returns the denial unless every client may renew a lease.
//
// In a store that was copied, it also lets the renewal of a missing lease pass. The holder must learn that its lease has
// ended, and a denial would end the stream that renews its other leases.
func (g *Guard) checkOpenRenewal(ctx context.Context, id int64, denial error) error {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	read := sdk.Op{Kind: sdk.OpGetACL, Path: sdk.JoinPath(sdk.LeasesRoot, strconv.FormatInt(id, 10))}
	lease, err := g.leases.session.Do(ctx, read)
	var root store.Root
	if errors.Is(err, sdk.CodeNoNode) { // this member may be behind
		root, err = g.store.Sync(ctx)
		if err != nil {
			return err
		}
		lease, err = g.leases.session.Do(ctx, read)
	}
	missing := errors.Is(err, sdk.CodeNoNode)
	switch {
	case slices.Contains(lease.ACL, OpenRenewal), missing && root.Copy.UpTo != 0:
		return nil
	case err == nil, missing, errors.Is(err, sdk.CodeNoAuth): // the last if the frontend's grant hides the leases
		return denial
	}
	return store.Failure(err)
}
