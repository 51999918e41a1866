package plugin

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// keysCore gives fixed answers, and notes the last question.
type keysCore struct {
	fakeCore
	result  *sdk.KeyResult
	events  sdk.KeyEvents
	refusal error
	asked   []any

	leader  chan struct{} // Sync waits until it is closed
	syncing atomic.Int64
}

func (c *keysCore) ReadKeys(_ context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	c.asked = []any{root, revision, txn}
	return c.result, c.refusal
}

func (c *keysCore) GetKeys(_ context.Context, who []sdk.Identity, root sdk.KeyRoot, request sdk.KeyRequest) (sdk.KeyStepResult, error) {
	c.asked = []any{who, root, request}
	return full[sdk.KeyStepResult](), c.refusal
}

func (c *keysCore) KeyEvents(_ context.Context, root sdk.KeyRoot, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	c.asked = []any{root, span, from}
	return c.events, c.refusal
}

func (c *keysCore) KeyStatus(context.Context, sdk.KeyRoot) (sdk.KeyStatus, error) {
	return full[sdk.KeyStatus](), c.refusal
}

func (c *keysCore) Sync(context.Context) error {
	if c.syncing.Add(1); c.leader != nil {
		<-c.leader
	}
	return c.refusal
}

func expectCrossed(t *testing.T, got any, err error, want any) {
	t.Helper()
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%T has changed on the way: %v", want, err)
	}
}

func TestEveryFieldOfKeysCrosses(t *testing.T) {
	core := &keysCore{result: full[*sdk.KeyResult](), events: full[sdk.KeyEvents]()}
	host, _ := connect(t, core)
	root, txn, span := sdk.KeyRoot("/r\xff"), full[*sdk.KeyTxn](), full[sdk.KeySpan]()
	result, err := host.ReadKeys(t.Context(), root, 7, txn)
	expectCrossed(t, result, err, full[*sdk.KeyResult]())
	expectCrossed(t, core.result, nil, full[*sdk.KeyResult]())
	expectCrossed(t, core.asked, nil, []any{root, int64(7), txn})
	events, err := host.KeyEvents(t.Context(), root, span, 8)
	expectCrossed(t, events, err, full[sdk.KeyEvents]())
	expectCrossed(t, core.asked, nil, []any{root, span, int64(8)})
	who, request := full[[]sdk.Identity](), full[sdk.KeyRequest]()
	got, err := host.GetKeys(t.Context(), who, root, request)
	expectCrossed(t, got, err, full[sdk.KeyStepResult]())
	expectCrossed(t, core.asked, nil, []any{who, root, request})
	now, err := host.KeyStatus(t.Context(), root)
	expectCrossed(t, now, err, full[sdk.KeyStatus]())
}

func TestKeysBeyondAFrameComeInPieces(t *testing.T) {
	data := make([]byte, 1<<20)
	large := make([]sdk.Key, maxFrame/len(data)+1)
	for i := range large {
		large[i] = sdk.Key{Key: fmt.Sprint(i), Data: data}
	}
	many := slices.Repeat([]sdk.Key{{Key: "a", Data: []byte{}}, {Key: "b"}}, 5000)
	core := &keysCore{result: &sdk.KeyResult{Steps: []sdk.KeyStepResult{{Keys: many}, {}, {Keys: large}}}}
	host, _ := connect(t, core)
	result, err := host.ReadKeys(t.Context(), "/r", 0, new(sdk.KeyTxn))
	expectCrossed(t, result, err, core.result)
}

func TestErrorsOfKeysCross(t *testing.T) {
	for _, refusal := range []error{
		sdk.CodeNoNode, sdk.CodeFuture, sdk.CodeNoAuth, sdk.CodeTooLarge, sdk.ErrNotServing, sdk.ErrRevoked,
		&sdk.KeysCompactedError{Floor: 9},
	} {
		host, _ := connect(t, &keysCore{refusal: refusal})
		_, read := host.ReadKeys(t.Context(), "/r", 1, nil)
		_, events := host.KeyEvents(t.Context(), "/r", sdk.KeySpan{}, 1)
		_, status := host.KeyStatus(t.Context(), "/r")
		_, get := host.GetKeys(t.Context(), nil, "/r", sdk.KeyRequest{})
		for _, err := range []error{get, read, events, status, host.Sync(t.Context())} {
			compacted, _ := errors.AsType[*sdk.KeysCompactedError](err)
			if !errors.Is(err, refusal) && !reflect.DeepEqual(error(compacted), refusal) {
				t.Errorf("%v came as %v", refusal, err)
			}
		}
	}
}

// More calls than the server lets a plugin open wait in the plugin, and reads pass them.
func TestManySyncsWaitForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := &keysCore{leader: make(chan struct{})}
		host, cut := connect(t, core)
		defer cut()
		var clients sync.WaitGroup
		for range maxOpen + 1 {
			clients.Go(func() { expectCrossed(t, nil, host.Sync(t.Context()), nil) })
		}
		synctest.Wait()
		_, err := host.KeyStatus(t.Context(), "/r")
		expectCrossed(t, core.syncing.Load(), err, int64(maxSyncs))
		close(core.leader)
		clients.Wait()
	})
}

// meteredCore reserves more than one client's limit for each read of keys.
type meteredCore struct{ *gatedCore }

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
		_, keys := host.ReadKeys(t.Context(), "/r", 0, new(sdk.KeyTxn))
		waited, second := time.Since(began), occupy()
		_, events := host.KeyEvents(t.Context(), "/r", sdk.KeySpan{}, 1)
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
