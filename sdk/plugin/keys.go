package plugin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// remoteKeys is the plugin's end of Sync and of the reads of keys.
type remoteKeys struct {
	remote *remote
	// Each open call has a token in one of these. A sync may wait for a leader, and must not hold up the reads.
	reads, syncs, waits chan struct{}
}

func newRemoteKeys(r *remote) *remoteKeys {
	return &remoteKeys{
		remote: r, reads: make(chan struct{}, maxKeyReads), syncs: make(chan struct{}, maxSyncs), waits: make(chan struct{}, maxKeyWaits),
	}
}

// ReadKeys implements sdk.Host.
func (k *remoteKeys) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	request := &pluginpb.ReadKeys{Root: []byte(root), Revision: revision, Txn: keyTxn(txn), Window: feedWindow}
	var keys []sdk.Key
	result, err := askKeys(ctx, k, k.reads, &pluginpb.Frame{Body: &pluginpb.Frame_ReadKeys{ReadKeys: request}},
		func(key *pluginpb.Key) { keys = append(keys, keyOf(key)) }, (*pluginpb.Frame).GetKeyResult)
	return keyResultOf(result, &keys), err
}

// GetKeys implements sdk.Host.
func (k *remoteKeys) GetKeys(ctx context.Context, who []sdk.Identity, root sdk.KeyRoot, want sdk.KeyRequest) (none sdk.KeyStepResult, _ error) {
	open := k.syncs
	if want.After > 0 && want.Wait > 0 {
		open = k.waits
	} else if want.Stale {
		open = k.reads
	}
	request := &pluginpb.KeyRequest{
		Root: []byte(root), Identities: each(who, identity), Get: keyStep(sdk.KeyStep{Span: want.Span, Query: want.Query}),
		After: want.After, WaitNanos: int64(want.Wait), MaxBytes: want.MaxBytes, Stale: want.Stale, Window: feedWindow,
	}
	var keys []sdk.Key
	result, err := askKeys(ctx, k, open, &pluginpb.Frame{Body: &pluginpb.Frame_KeyRequest{KeyRequest: request}},
		func(key *pluginpb.Key) { keys = append(keys, keyOf(key)) }, (*pluginpb.Frame).GetKeyResult)
	if err != nil {
		return none, err
	}
	if len(result.GetSteps()) != 1 {
		return none, fmt.Errorf("the server has answered GetKeys with %d results", len(result.GetSteps()))
	}
	return keyResultOf(result, &keys).Steps[0], nil
}

// KeyEvents implements sdk.Host.
func (k *remoteKeys) KeyEvents(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	request := &pluginpb.ReadKeyEvents{Root: []byte(root), Span: keySpan(span), From: from, Window: feedWindow}
	var events []sdk.KeyEvent
	result, err := askKeys(ctx, k, k.reads, &pluginpb.Frame{Body: &pluginpb.Frame_ReadKeyEvents{ReadKeyEvents: request}},
		func(key *pluginpb.Key) { events = append(events, keyEventOf(key)) }, (*pluginpb.Frame).GetKeyResult)
	if err != nil {
		return sdk.KeyEvents{}, err
	}
	return sdk.KeyEvents{Events: events, Revision: result.Revision, Zxid: result.Zxid}, nil
}

// KeyEventPage implements sdk.Host. The protocol carries only whole revisions.
func (k *remoteKeys) KeyEventPage(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from, _ int64) (sdk.KeyEventPage, error) {
	events, err := k.KeyEvents(ctx, root, span, from)
	return sdk.KeyEventPage{KeyEvents: events}, err
}

// KeyStatus implements sdk.Host.
func (k *remoteKeys) KeyStatus(ctx context.Context, root sdk.KeyRoot) (sdk.KeyStatus, error) {
	request := &pluginpb.Frame_KeyStatusRequest{KeyStatusRequest: &pluginpb.KeyStatusRequest{Root: []byte(root)}}
	now, err := askKeys(ctx, k, k.reads, &pluginpb.Frame{Body: request}, nil, (*pluginpb.Frame).GetKeyStatus)
	return keyStatusOf(now), err
}

// Sync implements sdk.Host.
func (k *remoteKeys) Sync(ctx context.Context) error {
	_, err := askKeys(ctx, k, k.syncs, &pluginpb.Frame{Body: &pluginpb.Frame_Sync{Sync: new(pluginpb.Sync)}}, nil, (*pluginpb.Frame).GetSync)
	return err
}

// askKeys sends a request when it has a token in open. It passes the keys that come ahead of the answer to ahead, which may
// be nil, and returns the body that get finds in the answer.
func askKeys[T any](ctx context.Context, k *remoteKeys, open chan struct{}, request *pluginpb.Frame, ahead func(*pluginpb.Key),
	get func(*pluginpb.Frame) *T) (*T, error) {
	select {
	case open <- struct{}{}:
		defer func() { <-open }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	r := k.remote
	c, err := r.begin(ctx, request)
	if err != nil {
		return nil, err
	}
	for used := (debt{portion: feedWindow / 4}); ; {
		d, err := c.in.take(ctx)
		switch {
		case err != nil:
			r.forget(c)
			return nil, err
		case get(d.frame) != nil:
			r.drop(c)
			return get(d.frame), nil
		case d.frame.GetKeys() == nil || ahead == nil:
			return nil, r.odd(c, d.frame)
		}
		for _, key := range d.frame.GetKeys().GetKeys() {
			ahead(key)
		}
		if credit := used.add(c.id, d.cost); credit != nil {
			_ = r.link.tell(r.life, credit) // the next take reports a stream that is lost
		}
	}
}

// answerKeys begins a read of keys. Its last frame is the one that ask returns. The call is a client of its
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

func keySpan(s sdk.KeySpan) *pluginpb.KeySpan {
	return &pluginpb.KeySpan{Start: []byte(s.Start), End: []byte(s.End)}
}

func keySpanOf(s *pluginpb.KeySpan) sdk.KeySpan {
	return sdk.KeySpan{Start: string(s.GetStart()), End: string(s.GetEnd())}
}

func keyTxn(t *sdk.KeyTxn) *pluginpb.KeyTxn {
	if t == nil {
		return nil
	}
	comparisons := each(t.If, func(c sdk.KeyComparison) *pluginpb.KeyComparison {
		return &pluginpb.KeyComparison{
			Span: keySpan(c.Span), Field: pluginpb.KeyField(c.Field), Relation: pluginpb.KeyComparison_Relation(c.Relation),
			Number: c.Number, Data: c.Data,
		}
	})
	return &pluginpb.KeyTxn{Comparisons: comparisons, Then: each(t.Then, keyStep), Otherwise: each(t.Else, keyStep)}
}

func keyTxnOf(t *pluginpb.KeyTxn) *sdk.KeyTxn {
	if t == nil {
		return nil
	}
	comparisons := each(t.Comparisons, func(c *pluginpb.KeyComparison) sdk.KeyComparison {
		return sdk.KeyComparison{
			Span: keySpanOf(c.GetSpan()), Field: small[sdk.KeyField](c.GetField()), Relation: small[sdk.KeyRelation](c.GetRelation()),
			Number: c.GetNumber(), Data: c.GetData(),
		}
	})
	return &sdk.KeyTxn{If: comparisons, Then: each(t.Then, keyStepOf), Else: each(t.Otherwise, keyStepOf)}
}

// small converts the number of an enum. One that does not fit stays unknown, so that the core refuses it.
func small[T ~uint8, E ~int32](number E) T { return T(min(uint32(number), 255)) }

func keyStep(s sdk.KeyStep) *pluginpb.KeyStep {
	q := &s.Query
	return &pluginpb.KeyStep{
		Kind: pluginpb.KeyStep_Kind(s.Kind), Span: keySpan(s.Span), Data: s.Data, Lease: s.Lease,
		KeepData: s.KeepData, KeepLease: s.KeepLease, Previous: s.Previous, Txn: keyTxn(s.Txn),

		Revision: q.Revision, Limit: q.Limit, SortBy: pluginpb.KeyField(q.SortBy), Descending: q.Descending, NoData: q.NoData,
		CountOnly: q.CountOnly, MinCreated: q.MinCreated, MaxCreated: q.MaxCreated, MinModified: q.MinModified, MaxModified: q.MaxModified,
	}
}

func keyStepOf(s *pluginpb.KeyStep) sdk.KeyStep {
	return sdk.KeyStep{
		Kind: small[sdk.KeyStepKind](s.GetKind()), Span: keySpanOf(s.GetSpan()), Data: s.GetData(), Lease: s.GetLease(),
		KeepData: s.GetKeepData(), KeepLease: s.GetKeepLease(), Previous: s.GetPrevious(), Txn: keyTxnOf(s.GetTxn()),
		Query: sdk.KeyQuery{
			Revision: s.GetRevision(), Limit: s.GetLimit(), SortBy: small[sdk.KeyField](s.GetSortBy()), Descending: s.GetDescending(),
			NoData: s.GetNoData(), CountOnly: s.GetCountOnly(), MinCreated: s.GetMinCreated(), MaxCreated: s.GetMaxCreated(),
			MinModified: s.GetMinModified(), MaxModified: s.GetMaxModified(),
		},
	}
}

func key(k sdk.Key) *pluginpb.Key {
	return &pluginpb.Key{Key: []byte(k.Key), Data: k.Data, Revisions: revisions(k.Revisions), Lease: k.Lease}
}

func keyOf(k *pluginpb.Key) sdk.Key {
	return sdk.Key{Key: string(k.GetKey()), Data: k.GetData(), Value: sdk.Value{Revisions: revisionsOf(k.GetRevisions()), Lease: k.GetLease()}}
}

func keyEvent(e sdk.KeyEvent) *pluginpb.Key {
	out := key(e.Key)
	if e.Previous != nil {
		out.Previous = key(*e.Previous)
	}
	return out
}

func keyEventOf(k *pluginpb.Key) sdk.KeyEvent {
	e := sdk.KeyEvent{Key: keyOf(k)}
	if k.GetPrevious() != nil {
		e.Previous = new(keyOf(k.Previous))
	}
	return e
}

// keyResult converts a result. If ahead is not nil, it gets the keys of each step, and the result has only their numbers.
func keyResult(r *sdk.KeyResult, ahead func([]sdk.Key)) *pluginpb.KeyResult {
	if r == nil {
		return nil
	}
	return &pluginpb.KeyResult{Revision: r.Revision, Zxid: r.Zxid, Held: r.Held, Steps: each(r.Steps, func(s sdk.KeyStepResult) *pluginpb.KeyStepResult {
		out := &pluginpb.KeyStepResult{Revision: s.Revision, Count: s.Count, More: s.More}
		if ahead == nil {
			out.Keys = each(s.Keys, key)
		} else {
			out.KeysAhead = uint64(len(s.Keys))
			ahead(s.Keys)
		}
		out.Txn = keyResult(s.Txn, ahead)
		return out
	})}
}

// keyResultOf converts a result back. Its steps take their keys from the front of those that have come ahead of it.
func keyResultOf(r *pluginpb.KeyResult, ahead *[]sdk.Key) *sdk.KeyResult {
	if r == nil {
		return nil
	}
	return &sdk.KeyResult{Revision: r.Revision, Zxid: r.Zxid, Held: r.Held, Steps: each(r.Steps, func(s *pluginpb.KeyStepResult) sdk.KeyStepResult {
		out := sdk.KeyStepResult{Revision: s.GetRevision(), Keys: each(s.GetKeys(), keyOf), Count: s.GetCount(), More: s.GetMore()}
		if n := min(s.GetKeysAhead(), uint64(len(*ahead))); n > 0 {
			out.Keys, *ahead = (*ahead)[:n:n], (*ahead)[n:]
		}
		out.Txn = keyResultOf(s.GetTxn(), ahead)
		return out
	})}
}

func keyStatus(s sdk.KeyStatus) *pluginpb.KeyStatus {
	return &pluginpb.KeyStatus{
		Revision: s.Revision, Floor: s.Floor, Zxid: s.Zxid, Stat: stat(s.Stat), Data: s.Data, Acl: each(s.ACL, acl),
		Keys: s.Keys, Bytes: s.Bytes, HistoryBytes: s.HistoryBytes, Evaluates: s.Evaluates, Accounts: s.Accounts,
		FeatureLevel: int32(s.FeatureLevel),
	}
}

func keyStatusOf(s *pluginpb.KeyStatus) sdk.KeyStatus {
	return sdk.KeyStatus{
		Revision: s.GetRevision(), Floor: s.GetFloor(), Zxid: s.GetZxid(), Stat: statOf(s.GetStat()), Data: s.GetData(),
		ACL: each(s.GetAcl(), aclOf), Keys: s.GetKeys(), Bytes: s.GetBytes(), HistoryBytes: s.GetHistoryBytes(),
		Evaluates: s.GetEvaluates(), Accounts: s.GetAccounts(), FeatureLevel: int(s.GetFeatureLevel()),
	}
}

// keySize is about what a key takes in a frame.
func keySize(k *sdk.Key) int {
	if k == nil {
		return 0
	}
	return 32 + len(k.Key) + len(k.Data)
}

func keyEventSize(e *sdk.KeyEvent) int { return keySize(&e.Key) + keySize(e.Previous) }

func keyResultSize(r *sdk.KeyResult) (size int) {
	if r == nil {
		return 0
	}
	for _, step := range r.Steps {
		size += 16 + keyResultSize(step.Txn)
		for i := range step.Keys {
			size += keySize(&step.Keys[i])
		}
	}
	return size
}
