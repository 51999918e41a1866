package core

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// endless is an engine of one module, which judges until it is told to stop.
type endless struct {
	began chan struct{}
	ended atomic.Bool
}

func (e *endless) Load(context.Context, sdk.Module) (sdk.Validator, error) { return e, nil }
func (e *endless) Name() string                                            { return "judge" }

func (e *endless) Validate(ctx context.Context, _ sdk.Write) error {
	close(e.began)
	<-ctx.Done()
	e.ended.Store(true)
	return ctx.Err()
}

// A validator that never answers is stopped when the caller of Submit gives up, and the write is not applied.
func TestJudgingEndsWithTheContextOfSubmit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		engine := &endless{began: make(chan struct{})}
		n := openNode(t, Config{ID: "n1", Engine: engine})
		c := openClient(t, n, sdk.Login{})
		c.must(create("/n", "0"))
		c.enforce("/n", "old")
		op := set("/n", "1")
		ctx, cancel := context.WithCancel(within(t))
		defer cancel()
		go func() { <-engine.began; cancel() }() // Submit judges, and returns only when its context ends
		if err := c.Submit(ctx, 1, &op); err != nil {
			t.Fatal(err)
		}
		await(t, "the validator has stopped", engine.ended.Load)
		other := openClient(t, n, sdk.Login{})
		other.must(sdk.Op{Kind: sdk.OpSync, Path: "/n"})
		if got := other.must(get("/n")).Result.Data; string(got) != "0" {
			t.Errorf("the node has %q, although no validator has accepted it", got)
		}
	})
}
