package plugin

import (
	"context"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// feed follows the change log for the plugin until it closes the feed or the feed fails. A plugin that does not
// take leaves the feed where it is; when the core no longer keeps what comes next, Next says so.
func (b *border) feed(ctx context.Context, s *served, want sdk.Following, reader *pluginpb.Reader) error {
	feed, err := b.openFeed(ctx, want, reader)
	if err != nil {
		return err
	}
	b.traffic.feeds.Add(1)
	defer b.traffic.feeds.Add(-1)
	followed := &pluginpb.Followed{ForReader: reader != nil, ChecksRights: want.RightsAfter != nil}
	err = b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Followed{Followed: followed}})
	if err == nil {
		err = forwardAll(ctx, b, s, feed.Next, cargo[sdk.Transaction]{transactionSize, encodeOrGap, func(cost int, list []sdk.Transaction) {
			b.traffic.transactions.Add(int64(len(list)))
			s.unused.add(cost, list)
		}})
	}
	return errors.Join(err, feed.Close())
}

func (b *border) openFeed(ctx context.Context, want sdk.Following, reader *pluginpb.Reader) (sdk.Feed, error) {
	if reader == nil {
		return b.host.Follow(ctx, want)
	}
	return b.host.FollowAs(ctx, each(reader.GetIdentities(), identityOf), want)
}

func following(f *pluginpb.Follow) sdk.Following {
	want := sdk.Following{From: f.GetFrom(), Details: f.GetDetails(), Backpressure: f.GetBackpressure(), Patient: f.GetPatient()}
	want.RightsAfter, want.WholeBelow = f.RightsAfter, string(f.GetWholeBelow())
	for _, path := range f.GetPaths() {
		want.Paths = append(want.Paths, string(path))
	}
	for _, kind := range f.GetKinds() {
		want.Kinds = append(want.Kinds, sdk.ChangeKind(kind))
	}
	return want
}

// encodeOrGap reports transactions that no frame can hold as a gap. After another error, the plugin would ask for them
// again.
func encodeOrGap(id uint64, list []sdk.Transaction) ([]byte, error) {
	encoded, err := encodeTransactions(id, list)
	if err != nil {
		return nil, fmt.Errorf("%v: %w", err, &sdk.CompactedError{Floor: list[len(list)-1].Zxid})
	}
	return encoded, nil
}

func encodeTransactions(id uint64, list []sdk.Transaction) ([]byte, error) {
	if encoded := encodeFrequentTransactions(id, list); encoded != nil {
		return limited(encoded)
	}
	transactions := make([]*pluginpb.Transaction, len(list))
	for i := range list {
		transactions[i] = transaction(&list[i])
	}
	body := &pluginpb.Frame_Transactions{Transactions: &pluginpb.Transactions{Transactions: transactions}}
	return encode(&pluginpb.Frame{Id: id, Body: body})
}
