package plugin

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// This file has both ends of the frame Maintain, which carries the methods of sdk.Host that have no frame of their own.

// Measure implements sdk.Host.
func (r *remote) Measure(ctx context.Context) (sdk.Measures, error) {
	answer, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_MEASURE})
	m := answer.GetMeasures()
	peers := each(m.GetPeers(), func(p *pluginpb.PeerMeasures) sdk.PeerMeasures {
		return sdk.PeerMeasures{ID: string(p.Id), Sent: p.Sent, Received: p.Received, Failures: p.Failures, RoundTrips: histogramOf(p.RoundTrips)}
	})
	return sdk.Measures{
		Committed: m.GetCommitted(), Applied: m.GetApplied(), LeaderChanges: m.GetLeaderChanges(), Pending: m.GetPending(), Lost: m.GetLost(),
		Room: m.GetRoom(), Differs: m.GetDiffers(), PeerTLS: m.GetPeerTls(),
		Syncs: histogramOf(m.GetSyncs()), Snapshots: histogramOf(m.GetSnapshots()), Peers: peers,
	}, err
}

// LeaseTTLs implements sdk.Host.
func (r *remote) LeaseTTLs(ctx context.Context) (map[int64]int64, error) {
	answer, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_LEASE_TTLS})
	if err == nil && answer.LeaseTtls == nil {
		return map[int64]int64{}, nil
	}
	return answer.GetLeaseTtls(), err
}

// KeyUsers implements sdk.Host.
func (r *remote) KeyUsers(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity) ([][]byte, error) {
	answer, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_KEY_USERS, Operator: each(who, identity), Root: []byte(root)})
	return answer.GetKeyUsers(), err
}

// MoveLeader implements sdk.Host.
func (r *remote) MoveLeader(ctx context.Context, by sdk.Operator, member string) error {
	_, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_MOVE_LEADER, Operator: each(by.Identities, identity), Member: []byte(member)})
	return err
}

// CheckKeys implements sdk.Host.
func (r *remote) CheckKeys(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity, reads []sdk.KeyRead) error {
	for {
		part := reads[:min(len(reads), maxCheckedReads)]
		reads = reads[len(part):]
		_, err := r.maintain(ctx, &pluginpb.Maintain{
			Do: pluginpb.Maintain_CHECK_KEYS, Operator: each(who, identity), Root: []byte(root), Reads: each(part, keyRead),
		})
		if err != nil || len(reads) == 0 {
			return err
		}
	}
}

// maxCheckedReads keeps the frames of CheckKeys small.
const maxCheckedReads = 256

func keyRead(r sdk.KeyRead) *pluginpb.KeyRead {
	return &pluginpb.KeyRead{Span: keySpan(r.Span), Revision: r.Revision, CountOnly: r.CountOnly}
}

func keyReadOf(r *pluginpb.KeyRead) sdk.KeyRead {
	return sdk.KeyRead{Span: keySpanOf(r.GetSpan()), Revision: r.GetRevision(), CountOnly: r.GetCountOnly()}
}

// maintain sends a request and returns its answer. A server that does not know the request answers sdk.CodeUnimplemented.
func (r *remote) maintain(ctx context.Context, request *pluginpb.Maintain) (*pluginpb.Maintained, error) {
	return askOnce(ctx, r, &pluginpb.Frame{Body: &pluginpb.Frame_Maintain{Maintain: request}}, (*pluginpb.Frame).GetMaintained)
}

// answerMaintain makes the call that a plugin asks for. The host checks the grants.
func answerMaintain(ctx context.Context, host sdk.Host, request *pluginpb.Maintain) (_ *pluginpb.Frame, err error) {
	answer := new(pluginpb.Maintained)
	switch request.GetDo() {
	case pluginpb.Maintain_MEASURE:
		var m sdk.Measures
		m, err = host.Measure(ctx)
		answer.Measures = measures(&m)
	case pluginpb.Maintain_LEASE_TTLS:
		answer.LeaseTtls, err = host.LeaseTTLs(ctx)
	case pluginpb.Maintain_KEY_USERS:
		answer.KeyUsers, err = host.KeyUsers(ctx, sdk.KeyRoot(request.GetRoot()), each(request.GetOperator(), identityOf))
	case pluginpb.Maintain_MOVE_LEADER:
		err = host.MoveLeader(ctx, sdk.Operator{Identities: each(request.GetOperator(), identityOf)}, string(request.GetMember()))
	case pluginpb.Maintain_CHECK_KEYS:
		err = host.CheckKeys(ctx, sdk.KeyRoot(request.GetRoot()), each(request.GetOperator(), identityOf), each(request.GetReads(), keyReadOf))
	case pluginpb.Maintain_AWAIT_STREAMS:
		answer.Streams, err = answerStreams(ctx, host, request)
	case pluginpb.Maintain_STREAM_OF:
		answer.LoginStream, err = answerStreamOf(ctx, host, request)
	case pluginpb.Maintain_NEXT_CHANGES:
		answer.Page, err = answerNextChanges(ctx, host, request)
	case pluginpb.Maintain_MANAGE_SUBSCRIPTIONS:
		answer.Subscriptions, err = answerManageSubscriptions(ctx, host, request)
	default:
		err = fmt.Errorf("this server does not know the request %v: %w", request.GetDo(), sdk.CodeUnimplemented)
	}
	return &pluginpb.Frame{Body: &pluginpb.Frame_Maintained{Maintained: answer}}, err
}

func measures(m *sdk.Measures) *pluginpb.Measures {
	peers := each(m.Peers, func(p sdk.PeerMeasures) *pluginpb.PeerMeasures {
		return &pluginpb.PeerMeasures{Id: []byte(p.ID), Sent: p.Sent, Received: p.Received, Failures: p.Failures, RoundTrips: histogram(p.RoundTrips)}
	})
	return &pluginpb.Measures{
		Committed: m.Committed, Applied: m.Applied, LeaderChanges: m.LeaderChanges, Pending: m.Pending, Lost: m.Lost,
		Room: m.Room, Differs: m.Differs, PeerTls: m.PeerTLS, Syncs: histogram(m.Syncs), Snapshots: histogram(m.Snapshots), Peers: peers,
	}
}

func histogram(h sdk.Histogram) *pluginpb.Histogram {
	return &pluginpb.Histogram{BoundsNanos: each(h.Bounds, time.Duration.Nanoseconds), Counts: h.Counts, SumNanos: h.Sum.Nanoseconds()}
}

func histogramOf(h *pluginpb.Histogram) sdk.Histogram {
	bounds := each(h.GetBoundsNanos(), func(nanos int64) time.Duration { return time.Duration(nanos) })
	return sdk.Histogram{Bounds: bounds, Counts: h.GetCounts(), Sum: time.Duration(h.GetSumNanos())}
}
