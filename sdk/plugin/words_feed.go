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
		Previous: previous(c.Previous),
	}
}

func changeOf(c *pluginpb.Change) sdk.Change {
	return sdk.Change{
		Kind: sdk.ChangeKind(c.GetKind()), Path: string(c.GetPath()), Data: c.GetData(), Version: c.GetVersion(), Owner: c.GetOwner(),
		Private: c.GetPrivate(), Previous: previousOf(c.GetPrevious()),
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
	return size
}
