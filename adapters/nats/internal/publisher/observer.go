package publisher

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// End identifies the last message that a publisher has stored in a stream. It is zero if there is none.
type End struct {
	Position message.Position
	Sequence uint64
}

// Unpublished identifies a transaction whose changes the stream lacks.
type Unpublished struct {
	Zxid int64
	Time int64 // in Unix milliseconds; 0 if unknown
}

// Observer finds out how far a stream has come, whichever server publishes to it. One goroutine at a time may use it.
type Observer struct {
	Host      sdk.Host
	Filter    Filter
	JetStream jetstream.JetStream
	Name      string // of the stream
	Signer    message.Signer

	last     uint64 // the sequence number of the stream's last message when end was read
	end      End
	examined int64 // the change log has nothing to publish from end up to this zxid
}

// Stream returns the state and the end of the stream. It reads messages only if the stream has changed.
func (o *Observer) Stream(ctx context.Context) (*jetstream.StreamInfo, End, error) {
	opening, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := o.JetStream.Stream(opening, o.Name)
	if err != nil {
		return nil, End{}, err
	}
	info := stream.CachedInfo()
	if info.Cluster != nil && info.Cluster.Leader == "" && len(info.Cluster.Replicas) > 0 {
		return nil, End{}, errors.New("it has no leader")
	}
	if info.State.LastSeq != o.last {
		t, err := tailReader{stream: stream, signer: o.Signer, foundForeign: func(_, _ uint64) {}}.findTail(ctx)
		if err != nil {
			return nil, End{}, err
		}
		if end := (End{t.position, t.last - t.foreign}); end != o.end {
			o.end, o.examined = end, 0
		}
		o.last = t.last
	}
	return info, o.end, nil
}

// Waiting returns the first transaction after end that passes the filter. The result is zero if there is none.
func (o *Observer) Waiting(ctx context.Context, end End) (Unpublished, error) {
	if at := end.Position; at.InSnapshot || !at.EndsTransaction() {
		return Unpublished{Zxid: at.Zxid}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	from := max(end.Position.Zxid, o.examined)
	status, err := o.Host.Status(ctx)
	if err != nil || status.Last <= from {
		return Unpublished{}, err
	}
	// A member's change log may start after the stream's end although no change lies between, so only what it has counts.
	return o.search(ctx, max(from, status.Floor), status.Last)
}

// search returns the first transaction with selected changes after the zxid from. It gives up at the zxid last.
func (o *Observer) search(ctx context.Context, from, last int64) (Unpublished, error) {
	if from >= last {
		return Unpublished{}, nil
	}
	feed, err := o.Host.Follow(ctx, o.Filter.Following(from))
	if err != nil {
		return Unpublished{}, err
	}
	defer feed.Close()
	for txns := make([]sdk.Transaction, transactionBatch); o.examined < last; {
		n, err := feed.Next(ctx, txns)
		for i := range n {
			o.Filter.Trim(&txns[i])
			if len(txns[i].Changes) > 0 {
				return Unpublished{txns[i].Zxid, txns[i].Time}, nil
			}
			o.examined = txns[i].Zxid
		}
		if err != nil {
			return Unpublished{}, err
		}
	}
	return Unpublished{}, nil
}
