package plugin

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

func transaction(t *sdk.Transaction) *pluginpb.Transaction {
	return &pluginpb.Transaction{
		Zxid: t.Zxid, Time: t.Time, Session: t.Session, Changes: each(t.Changes, change), Writer: writer(t.Writer),
	}
}

func transactionOf(t *pluginpb.Transaction) sdk.Transaction {
	return sdk.Transaction{
		Zxid: t.GetZxid(), Time: t.GetTime(), Session: t.GetSession(), Changes: each(t.GetChanges(), changeOf),
		Writer: writerOf(t.GetWriter()),
	}
}

func change(c sdk.Change) *pluginpb.Change {
	return &pluginpb.Change{
		Kind: int32(c.Kind), Path: []byte(c.Path), Data: c.Data, Version: c.Version, Owner: c.Owner, Private: c.Private,
		Previous: previous(c.Previous), Counted: counted(c.Counted), InSpace: c.InSpace,
	}
}

func changeOf(c *pluginpb.Change) sdk.Change {
	return sdk.Change{
		Kind: sdk.ChangeKind(c.GetKind()), Path: string(c.GetPath()), Data: c.GetData(), Version: c.GetVersion(), Owner: c.GetOwner(),
		Private: c.GetPrivate(), Previous: previousOf(c.GetPrevious()), Counted: countedOf(c.GetCounted()), InSpace: c.GetInSpace(),
	}
}

func writer(w *sdk.Writer) *pluginpb.Writer {
	if w == nil {
		return nil
	}
	return &pluginpb.Writer{Users: each(w.Users, func(user string) []byte { return []byte(user) }), Address: []byte(w.Address)}
}

func writerOf(w *pluginpb.Writer) *sdk.Writer {
	if w == nil {
		return nil
	}
	return &sdk.Writer{Users: each(w.GetUsers(), func(user []byte) string { return string(user) }), Address: string(w.GetAddress())}
}

func previous(p *sdk.Previous) *pluginpb.Previous {
	if p == nil {
		return nil
	}
	return &pluginpb.Previous{Data: p.Data}
}

func previousOf(p *pluginpb.Previous) *sdk.Previous {
	if p == nil {
		return nil
	}
	return &sdk.Previous{Data: p.GetData()}
}

func counted(c *sdk.Counted) *pluginpb.Counted {
	if c == nil {
		return nil
	}
	return &pluginpb.Counted{
		Revision: c.Revision, Before: revisions(c.Before.Revisions), After: revisions(c.After.Revisions),
		LeaseBefore: c.Before.Lease, LeaseAfter: c.After.Lease,
	}
}

func countedOf(c *pluginpb.Counted) *sdk.Counted {
	if c == nil {
		return nil
	}
	return &sdk.Counted{
		Revision: c.GetRevision(),
		Before:   sdk.Value{Revisions: revisionsOf(c.GetBefore()), Lease: c.GetLeaseBefore()},
		After:    sdk.Value{Revisions: revisionsOf(c.GetAfter()), Lease: c.GetLeaseAfter()},
	}
}

func revisions(r sdk.Revisions) *pluginpb.Revisions {
	if r == (sdk.Revisions{}) {
		return nil
	}
	return &pluginpb.Revisions{Created: r.Created, Modified: r.Modified, Writes: r.Writes}
}

func revisionsOf(r *pluginpb.Revisions) sdk.Revisions {
	return sdk.Revisions{Created: r.GetCreated(), Modified: r.GetModified(), Writes: r.GetWrites()}
}

// transactionSize is about what a transaction takes in a frame.
func transactionSize(t *sdk.Transaction) int {
	size := 32
	if t.Writer != nil {
		size += len(t.Writer.Address)
		for _, user := range t.Writer.Users {
			size += 4 + len(user)
		}
	}
	for i := range t.Changes {
		size += changeSize(&t.Changes[i])
	}
	return size
}

// changeSize is about what a change takes in a frame.
func changeSize(c *sdk.Change) int {
	size := 24 + len(c.Path) + len(c.Data)
	if c.Previous != nil {
		size += 8 + len(c.Previous.Data)
	}
	if c.Counted != nil {
		size += 96
	}
	return size
}
