package plugin

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// AwaitStreams implements sdk.StreamKeeper.
func (r *remote) AwaitStreams(ctx context.Context, known uint64) (sdk.Streams, error) {
	answer, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_AWAIT_STREAMS, Known: known})
	all := answer.GetStreams()
	list := each(all.GetList(), func(s *pluginpb.AccountStream) sdk.Stream {
		return sdk.Stream{
			ID: s.GetId(), Account: string(s.GetAccount()), Reader: each(s.GetReader(), identityOf), Widened: s.GetWidened(), Demoted: s.GetDemoted(),
		}
	})
	former := each(all.GetFormer(), func(f *pluginpb.FormerSpace) sdk.FormerSpace {
		return sdk.FormerSpace{Path: string(f.GetPath()), Zxid: f.GetZxid()}
	})
	return sdk.Streams{Version: all.GetVersion(), Zxid: all.GetZxid(), List: list, Former: former}, err
}

// StreamOf implements sdk.StreamKeeper.
func (r *remote) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (sdk.LoginStream, error) {
	answer, err := r.maintain(ctx, &pluginpb.Maintain{Do: pluginpb.Maintain_STREAM_OF, Operator: each(who, identity), Add: add})
	s := answer.GetLoginStream()
	text := func(path []byte) string { return string(path) }
	return sdk.LoginStream{
		ID: s.GetId(), OnDemand: s.GetOnDemand(), Visible: s.GetVisible(), Paths: each(s.GetPaths(), text), Lacks: each(s.GetLacks(), text),
	}, err
}

func answerStreams(ctx context.Context, host sdk.CompleteHost, request *pluginpb.Maintain) (*pluginpb.AccountStreams, error) {
	all, err := host.AwaitStreams(ctx, request.GetKnown())
	list := each(all.List, func(s sdk.Stream) *pluginpb.AccountStream {
		return &pluginpb.AccountStream{Id: s.ID, Account: []byte(s.Account), Reader: each(s.Reader, identity), Widened: s.Widened, Demoted: s.Demoted}
	})
	former := each(all.Former, func(f sdk.FormerSpace) *pluginpb.FormerSpace {
		return &pluginpb.FormerSpace{Path: []byte(f.Path), Zxid: f.Zxid}
	})
	return &pluginpb.AccountStreams{Version: all.Version, Zxid: all.Zxid, List: list, Former: former}, err
}

func answerStreamOf(ctx context.Context, host sdk.CompleteHost, request *pluginpb.Maintain) (*pluginpb.LoginStream, error) {
	s, err := host.StreamOf(ctx, each(request.GetOperator(), identityOf), request.GetAdd())
	raw := func(path string) []byte { return []byte(path) }
	return &pluginpb.LoginStream{Id: s.ID, OnDemand: s.OnDemand, Visible: s.Visible, Paths: each(s.Paths, raw), Lacks: each(s.Lacks, raw)}, err
}
