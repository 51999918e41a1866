package plugin

import (
	"context"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// answerKeys begins a call of sdk.KeyReader. Its last frame is the one that ask returns. The call is a client of its
// own at the gate, so a result that the plugin does not read ends only that call.
func (b *border) answerKeys(ctx context.Context, id uint64, window uint32, ask func(context.Context, *served) (*pluginpb.Frame, error)) error {
	return b.begin(ctx, id, window, func(ctx context.Context, s *served) error {
		client := b.host.Admit(gateName, "", s.end)
		defer client.Close()
		s.result = &budget.Reservation{Hold: client.Hold()}
		frame, err := ask(ctx, s)
		if err != nil {
			return because(ctx, err)
		}
		return b.tell(ctx, s, frame)
	})
}

func (b *border) readKeys(ctx context.Context, id uint64, request *pluginpb.ReadKeys) error {
	return b.answerResult(ctx, id, request.GetWindow(), func(ctx context.Context) (*sdk.KeyResult, error) {
		txn := keyTxnOf(request.GetTxn())
		if txn == nil {
			txn = new(sdk.KeyTxn)
		}
		return b.host.ReadKeys(ctx, sdk.KeyRoot(request.GetRoot()), request.GetRevision(), txn)
	})
}

func (b *border) getKeys(ctx context.Context, id uint64, request *pluginpb.KeyRequest) error {
	get := keyStepOf(request.GetGet())
	want := sdk.KeyRequest{
		Span: get.Span, Query: get.Query, After: request.GetAfter(), Wait: time.Duration(request.GetWaitNanos()),
		MaxBytes: request.GetMaxBytes(), Stale: request.GetStale(),
	}
	return b.answerResult(ctx, id, request.GetWindow(), func(ctx context.Context) (*sdk.KeyResult, error) {
		got, err := b.host.GetKeys(ctx, each(request.GetIdentities(), identityOf), sdk.KeyRoot(request.GetRoot()), want)
		want.Wait = 0 // a read that is repeated for lack of memory has waited already
		return &sdk.KeyResult{Revision: got.Revision, Steps: []sdk.KeyStepResult{got}}, err
	})
}

// answerResult begins a call whose answer is a KeyResult. It calls read again if the result had to wait for memory.
func (b *border) answerResult(ctx context.Context, id uint64, window uint32, read func(context.Context) (*sdk.KeyResult, error)) error {
	return b.answerKeys(ctx, id, window, func(ctx context.Context, s *served) (*pluginpb.Frame, error) {
		var result *sdk.KeyResult
		err := budget.Do(ctx, s.result, func(ctx context.Context) (err error) {
			result, err = read(ctx)
			return err
		})
		if err != nil {
			return nil, err
		}
		last := keyResult(result, func(keys []sdk.Key) {
			if err == nil {
				err = sendKeys(ctx, b, s, keys, keySize, key)
			}
		})
		return &pluginpb.Frame{Body: &pluginpb.Frame_KeyResult{KeyResult: last}}, err
	})
}

func (b *border) readKeyEvents(ctx context.Context, id uint64, request *pluginpb.ReadKeyEvents) error {
	return b.answerKeys(ctx, id, request.GetWindow(), func(ctx context.Context, s *served) (*pluginpb.Frame, error) {
		var got sdk.KeyEvents
		err := budget.Do(ctx, s.result, func(ctx context.Context) (err error) {
			got, err = b.host.KeyEvents(ctx, sdk.KeyRoot(request.GetRoot()), keySpanOf(request.GetSpan()), request.GetFrom())
			return err
		})
		if err == nil {
			err = sendKeys(ctx, b, s, got.Events, keyEventSize, keyEvent)
		}
		return &pluginpb.Frame{Body: &pluginpb.Frame_KeyResult{KeyResult: &pluginpb.KeyResult{Revision: got.Revision, Zxid: got.Zxid}}}, err
	})
}

// sendKeys sends keys or events in frames that wait for the plugin's window. It leaves the list as it is.
func sendKeys[T any](ctx context.Context, b *border, s *served, list []T, size func(*T) int, convert func(T) *pluginpb.Key) error {
	const atOnce = 4096 // sendAll clears its list, so it gets a copy
	frames := cargo[T]{size, func(id uint64, list []T) ([]byte, error) {
		return encode(&pluginpb.Frame{Id: id, Body: &pluginpb.Frame_Keys{Keys: &pluginpb.Keys{Keys: each(list, convert)}}})
	}, func(int, []T) { s.result.AwaitClient() }}
	s.result.AwaitClient()
	for part := range slices.Chunk(list, atOnce) {
		if err := sendAll(ctx, b, s, slices.Clone(part), frames); err != nil {
			return err
		}
	}
	return nil
}

func (b *border) keyStatus(ctx context.Context, id uint64, request *pluginpb.KeyStatusRequest) error {
	return b.answerKeys(ctx, id, 1, func(ctx context.Context, _ *served) (*pluginpb.Frame, error) {
		now, err := b.host.KeyStatus(ctx, sdk.KeyRoot(request.GetRoot()))
		return &pluginpb.Frame{Body: &pluginpb.Frame_KeyStatus{KeyStatus: keyStatus(now)}}, err
	})
}

func (b *border) sync(ctx context.Context, s *served) error {
	if err := b.host.Sync(ctx); err != nil {
		return err
	}
	return b.tell(ctx, s, &pluginpb.Frame{Body: &pluginpb.Frame_Sync{Sync: new(pluginpb.Sync)}})
}
