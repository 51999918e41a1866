package publisher

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

const (
	metadataDebts = "grove.gap.ids" // the ids of the last debts that have marked the stream; they stay after the gap
	maxDebts      = 16

	// debtFile starts the name of an empty file. "-ACCOUNT" follows, except for the shared stream, and ".ID" once the stream
	// was marked.
	debtFile = "gap-owed"
)

// Debts are the gaps that one member has asked for in the embedded stream of one NATS account.
//
// NATS has no conditional update of a stream, so an update that was prepared before a mark drops it, however late it comes.
// The member therefore keeps a file for each debt until the stream has the debt's id and no mark. Only a publisher that has
// published the gap leaves it so.
type Debts struct {
	Dir     string // of the embedded server
	Account string
}

func (d Debts) file() string {
	if d.Account == server.DEFAULT_GLOBAL_ACCOUNT {
		return filepath.Join(d.Dir, debtFile)
	}
	return filepath.Join(d.Dir, debtFile+"-"+d.Account)
}

// Add makes the publisher of a stream add a gap and a snapshot after the changes that exist. The same update applies change,
// which may be nil.
func (d Debts) Add(ctx context.Context, js jetstream.JetStream, name string, change jsapi.Change) (jetstream.Stream, error) {
	id := rand.Text()
	stream, err := markDebt(ctx, js, name, id, change)
	if err != nil {
		return nil, err
	}
	return stream, os.WriteFile(d.file()+"."+id, nil, 0o600)
}

// AddOrDefer works like Add, and defers the debt if that fails. Use it for a loss that the next attempt would not notice.
func (d Debts) AddOrDefer(ctx context.Context, js jetstream.JetStream, name string) (jetstream.Stream, error) {
	stream, err := d.Add(ctx, js, name, nil)
	if err != nil {
		return nil, errors.Join(err, d.Defer())
	}
	return stream, nil
}

// Defer notes a debt while the NATS server cannot take it.
func (d Debts) Defer() error { return os.WriteFile(d.file(), nil, 0o600) }

// AddDeferred adds the debt that Defer has noted, if there is one.
func (d Debts) AddDeferred(ctx context.Context, js jetstream.JetStream, stream string) error {
	if _, err := os.Stat(d.file()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	_, err := d.Add(ctx, js, stream, nil)
	if err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) { // the consumers of a lost stream have gone with it
		return err
	}
	return os.Remove(d.file())
}

// Debt is a gap for which a member has marked a stream.
type Debt struct {
	Debts
	id string
}

// OpenDebts returns the debts in a folder whose gaps may not be published yet.
func OpenDebts(dir string) (open []Debt, err error) {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		name, id, marked := strings.Cut(entry.Name(), ".")
		account, named := strings.CutPrefix(name, debtFile+"-")
		if !named {
			account = server.DEFAULT_GLOBAL_ACCOUNT
		}
		if marked && (named || name == debtFile) {
			open = append(open, Debt{Debts{dir, account}, id})
		}
	}
	return open, err
}

// Check forgets the debt if its gap is published, and marks the stream again if an update has dropped the mark.
func (d Debt) Check(ctx context.Context, js jetstream.JetStream, stream string) error {
	config, err := readConfig(ctx, js, stream)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return d.Forget()
	case err != nil, config.Metadata[metadataOwed] != "": // a new mark would interrupt the snapshot
		return err
	case slices.Contains(strings.Fields(config.Metadata[metadataDebts]), d.id):
		return d.Forget()
	}
	_, err = markDebt(ctx, js, stream, d.id, nil)
	return err
}

// Forget removes the debt.
func (d Debt) Forget() error { return os.Remove(d.file() + "." + d.id) }

// markDebt gives a stream a new mark and the id of a debt. The same update applies change, which may be nil.
func markDebt(ctx context.Context, js jetstream.JetStream, name, id string, change jsapi.Change) (jetstream.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := jsapi.ChangeStream(ctx, js.Conn(), name, func(info *jetstream.StreamInfo) error {
		info.Config = OweSnapshot(info.Config)
		ids := append(strings.Fields(info.Config.Metadata[metadataDebts]), id)
		info.Config.Metadata[metadataDebts] = strings.Join(ids[max(0, len(ids)-maxDebts):], " ")
		if change == nil {
			return nil
		}
		return change(info)
	})
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", name, err)
	}
	return stream, nil
}
