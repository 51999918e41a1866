package plugin

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// meteredCore reserves more than one client's limit for each read of keys.
type meteredCore struct {
	*gatedCore
	sdk.KeyReader
}

func (meteredCore) ReadKeys(ctx context.Context, _ sdk.KeyRoot, _ int64, _ *sdk.KeyTxn) (*sdk.KeyResult, error) {
	keys := slices.Repeat([]sdk.Key{{Data: make([]byte, frameGoal)}}, 8)
	return &sdk.KeyResult{Steps: []sdk.KeyStepResult{{Keys: keys}}}, budget.MeterOf(ctx).Add(5 << 20)
}

func (meteredCore) KeyEvents(ctx context.Context, _ sdk.KeyRoot, _ sdk.KeySpan, _ int64) (sdk.KeyEvents, error) {
	return sdk.KeyEvents{}, budget.MeterOf(ctx).Add(5 << 20)
}

func TestAPluginWaitsForTheMemoryOfKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := meteredCore{gatedCore: newGatedCore(t)}
		host, _ := connect(t, core)
		occupy := func() error {
			synctest.Wait()
			other := core.budget.Open("", nil)
			time.AfterFunc(time.Second, other.Close)
			return other.Hold().Reserve(t.Context(), sdk.ForWork, 9<<20)
		}
		began, first := time.Now(), occupy()
		_, keys := sdk.Complete(host).ReadKeys(t.Context(), "/r", 0, new(sdk.KeyTxn))
		waited, second := time.Since(began), occupy()
		_, events := sdk.Complete(host).KeyEvents(t.Context(), "/r", sdk.KeySpan{}, 1)
		err := errors.Join(first, keys, second, events)
		if err != nil || waited != time.Second || time.Since(began) != 2*time.Second {
			t.Errorf("the reads end after %v and %v: %v", waited, time.Since(began), err)
		}
	})
}

func TestKeysCountWhileAPluginReadsAndEndWhenItStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := meteredCore{gatedCore: newGatedCore(t)}
		b := newBorder(&end{}, core, &traffic{}, nil)
		err := b.readKeys(t.Context(), 1, &pluginpb.ReadKeys{Window: 1})
		for range 3 {
			time.Sleep(700 * time.Millisecond)
			synctest.Wait()
			if held := core.budget.Used(sdk.ForReply); err != nil || held < 5<<20 {
				t.Fatalf("the unread keys count with %d bytes: %v", held, err)
			}
			b.find(1).down.give(frameGoal + 100)
		}
		b.serving.Wait()
		if held := core.budget.Used(sdk.ForReply); held != 0 {
			t.Errorf("the call has ended, and holds %d bytes", held)
		}
	})
}
