package backlog

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// benchmarkChanges is the length of the change log in the benchmarks.
const benchmarkChanges = 200_000

// listHost has a change log in memory, which costs almost nothing to read.
type listHost struct {
	sdk.UnimplementedHost
	log []sdk.Transaction
}

func (h listHost) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Zxid: int64(len(h.log)), Last: int64(len(h.log))}, nil
}

func (h listHost) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	if len(want.Kinds) > 0 {
		return &listFeed{[]sdk.Transaction{{Zxid: int64(len(h.log))}}}, nil
	}
	return &listFeed{h.log[want.From:]}, nil
}

type listFeed struct{ rest []sdk.Transaction }

func (f *listFeed) Close() error { return nil }

func (f *listFeed) Next(_ context.Context, dst []sdk.Transaction) (int, error) {
	n := copy(dst, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

// benchmarkConfig returns the Config for creates with 100 random bytes each.
func benchmarkConfig() Config {
	log, random := make([]sdk.Transaction, benchmarkChanges), rand.NewChaCha8([32]byte{})
	for i := range log {
		change := sdk.Change{Kind: sdk.Created, Path: fmt.Sprintf("/bench/w%d/n%010d", i%8, i), Data: make([]byte, 100)}
		_, _ = random.Read(change.Data)
		log[i] = sdk.Transaction{Zxid: int64(i + 1), Time: time.Now().Add(-time.Second).UnixMilli(), Changes: []sdk.Change{change}}
	}
	return Config{
		Host: listHost{log: log}, Format: message.Format{Prefix: "grove", Body: message.BodyRaw}, Signer: message.ClusterSigner("GROVE"),
		Until: benchmarkChanges,
	}
}

func reportEach(b *testing.B) {
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/benchmarkChanges, "ns/change")
}

func BenchmarkFill(b *testing.B) {
	c, broker := benchmarkConfig(), startBroker(b, 0)
	for b.Loop() {
		broker.fill(c)
		b.StopTimer()
		check(b, broker.js.DeleteStream(b.Context(), spec.Name))
		b.StartTimer()
	}
	reportEach(b)
}

func BenchmarkSurvey(b *testing.B) {
	c := benchmarkConfig()
	for b.Loop() {
		_, err := Survey(b.Context(), c)
		check(b, err)
	}
	reportEach(b)
}
