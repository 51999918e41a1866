package token

import (
	"context"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// teamHost lets a token read two subtrees of /red, and records the last request for a snapshot.
type teamHost struct {
	sdk.UnimplementedHost
	who  []sdk.Identity
	path string
}

func (*teamHost) AwaitRights(ctx context.Context, _ []sdk.Identity, known uint64) (sdk.Rights, error) {
	if known != 0 {
		<-ctx.Done()
		return sdk.Rights{}, ctx.Err()
	}
	subtrees := []sdk.SubtreePerm{{Path: "/"}, {Path: "/red/a", Perms: sdk.PermRead}, {Path: "/red/b", Perms: sdk.PermRead}}
	return sdk.Rights{Version: 1, Subtrees: subtrees}, nil
}

func (h *teamHost) SnapshotAs(_ context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	h.who, h.path = who, path
	return nil, nil
}

func TestPublisherAsksForItsOwnSnapshotOfTheReadableSubtree(t *testing.T) {
	ann := sdk.Identity{Scheme: sdk.SchemeSASL, ID: "ann"}
	for asked, want := range map[string]string{"/": "/red", "/red/a": "/red/a"} {
		host := new(teamHost)
		_, err := new(Carrier).Run(t.Context(), host, []sdk.Identity{ann}, func(ctx context.Context, turn Turn) (int, error) {
			_, err := turn.Host.Snapshot(ctx, asked)
			return 0, err
		})
		if err != nil || host.path != want || !slices.Equal(host.who, []sdk.Identity{ann, ownReader}) {
			t.Errorf("for %s it asks for %s as %v: %v", asked, host.path, host.who, err)
		}
	}
}
