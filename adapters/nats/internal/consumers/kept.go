package consumers

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// KeptBy returns the durable consumers of the shared stream that an account has declared or read, except those whose names
// it uses in its own stream, which has the ID own. It reads only the tree, so it also works while NATS starts.
func (d *Durables) KeptBy(ctx context.Context, account string, own int64) (kept embedded.Kept, err error) {
	if used, err := d.Names.isUsed(ctx); !used {
		return kept, err
	}
	status, err := d.Host.Status(ctx)
	if err != nil {
		return kept, err
	}
	kept.Stream = d.Names.stream
	_, shared, err := d.read(ctx, d.pathOf(0, kept.Stream, status))
	var ofAccount savedStream
	if err == nil && own != 0 && len(shared.Consumers) > 0 {
		_, ofAccount, err = d.read(ctx, d.pathOf(own, kept.Stream, status))
	}
	if err != nil {
		return kept, err
	}
	var candidates []*jetstream.ConsumerInfo
	for _, name := range slices.Sorted(maps.Keys(shared.Consumers)) {
		c := &jetstream.ConsumerInfo{Name: name, Created: shared.Consumers[name].Created}
		if _, moved := ofAccount.Consumers[name]; !moved && json.Unmarshal(shared.Consumers[name].Config, &c.Config) == nil {
			candidates = append(candidates, c)
		}
	}
	declared, err := d.Names.read(ctx, candidates)
	for _, c := range candidates {
		last, hash := declared[c.Name], digest(c.Name, account)
		// After a restore, the declaration gets the new time before the saved consumer does.
		if !last.Created.Before(c.Created) && (last.Account == hash || slices.Contains(last.Readers, hash)) {
			kept.Names, kept.Push = append(kept.Names, c.Name), kept.Push || c.Config.DeliverSubject != ""
		}
	}
	return kept, err
}

// isUsed reports whether an account has ever had a consumer on the shared stream. A session costs writes, so the answer
// "no" holds for a minute.
func (n *Names) isUsed(ctx context.Context) (bool, error) {
	if at := n.unused.Load(); at != nil && time.Since(*at) < time.Minute {
		return false, nil
	}
	session, err := treeclient.Open(ctx, treeclient.WithoutIdentity(n.host))
	if err != nil {
		return false, err
	}
	defer session.Close(ctx)
	_, err = session.Do(ctx, sdk.Op{Kind: sdk.OpExists, Path: n.dir})
	if errors.Is(err, sdk.CodeNoNode) {
		n.unused.Store(new(time.Now()))
		return false, nil
	}
	return err == nil, err
}

// NoteReader takes the name of a consumer from which an account reads. It does not wait, and reports whether it had room.
func (n *Names) NoteReader(account, name string) bool {
	return n.enqueue(declaration{consumer: name, reader: digest(name, account)})
}

func (n *Names) enqueue(d declaration) (hadRoom bool) {
	select {
	case n.queue <- d:
		return true
	default:
		return false
	}
}

// Has reports whether the tree has the settings of a consumer in the stream with an ID, which is 0 for the shared stream.
func (d *Durables) Has(ctx context.Context, stream int64, name string) (bool, error) {
	status, err := d.Host.Status(ctx)
	if err != nil {
		return false, err
	}
	_, saved, err := d.read(ctx, d.pathOf(stream, d.Names.stream, status))
	if errors.Is(err, sdk.CodeNoAuth) { // a frontend without its identity saves no consumers
		return false, nil
	}
	_, has := saved.Consumers[name]
	return has, err
}

// IsOf reports whether an account has declared or read a consumer of the shared stream. For the account "", it reports
// whether no account has declared it.
func (n *Names) IsOf(ctx context.Context, account string, c *jetstream.ConsumerInfo) (bool, error) {
	declared, err := n.read(ctx, []*jetstream.ConsumerInfo{c})
	if errors.Is(err, sdk.CodeNoAuth) { // a frontend that may not read the declarations has stored none
		return true, nil
	}
	last, hash := declared[c.Name], digest(c.Name, account)
	if account == "" {
		return last.Account == "" || last.Created.Before(c.Created), err
	}
	return last.Account == hash || slices.Contains(last.Readers, hash), err
}
