package plugin

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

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
