package copier

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// pages returns what etcd serves by HTTP at a path. It may be nil.
type pages func(ctx context.Context, path string) ([]byte, error)

func (p pages) get(ctx context.Context, path string) ([]byte, error) {
	if p == nil {
		return nil, errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, retryTime)
	defer cancel()
	return p(ctx, path)
}

// release is a version of etcd 3. The zero value is an unknown one.
type release struct{ minor, patch int }

func parseRelease(text string) (r release) {
	if _, err := fmt.Sscanf(text, "3.%d.%d", &r.minor, &r.patch); err != nil {
		return release{}
	}
	return r
}

// readRelease returns the release of the member, or that of its cluster if an upgrade has left older members.
func readRelease(ctx context.Context, from side, p pages) release {
	var versions struct{ EtcdServer, EtcdCluster string }
	page, err := p.get(ctx, "/version")
	if err != nil || json.Unmarshal(page, &versions) != nil {
		status := new(pb.StatusResponse)
		_ = from.ask(ctx, pb.Maintenance_Status_FullMethodName, new(pb.StatusRequest), status) // new releases tell only root
		return parseRelease(status.GetVersion())
	}
	member, cluster := parseRelease(versions.EtcdServer), parseRelease(versions.EtcdCluster)
	if cluster.minor != 0 && cluster.minor < member.minor {
		return cluster
	}
	return member
}

func (r release) String() string {
	if r.minor == 0 {
		return "etcd of an unknown release"
	}
	return fmt.Sprintf("etcd 3.%d.%d", r.minor, r.patch)
}

// lacks reports whether the release is older than a change. The list has the first release with it of each series, in order.
func (r release) lacks(first ...release) bool {
	for _, f := range first {
		if f.minor == r.minor {
			return r.patch < f.patch
		}
	}
	return r.minor != 0 && r.minor < first[0].minor
}

// opensBehindFence reports whether an alarm makes a member drop its check that only root changes users and roles. The check
// returns when the alarm ends, or the member restarts. No request brings it back while the alarm stands.
func (r release) opensBehindFence() bool { return r.lacks(release{5, 36}) }
