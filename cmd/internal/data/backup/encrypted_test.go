package backup

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newIdentity returns keys that only encrypt for a new identity, and keys that only decrypt with it.
func newIdentity(t *testing.T) (public, private backupkey.Keys) {
	content, recipient, err := backupkey.GenerateIdentity()
	name := filepath.Join(t.TempDir(), "identity")
	must(0, err)
	must(0, datakey.Create(name, content))
	return backupkey.Keys{Recipients: must(backupkey.ParseRecipients(recipient))}, backupkey.Keys{Identities: must(backupkey.ReadIdentities(name))}
}

// followWithKeys runs Follow with keys until it has so many new bases and has then stored a new secret, which it returns
// with its zxid.
func followWithKeys(t *testing.T, s *source, dir string, keys backupkey.Keys, bases int) (secret string, zxid int64) {
	t.Helper()
	f := follow(t, s, Following{Dir: dir, MaxSize: 1 << 30, Keep: 100, Keys: keys})
	await(t, "the base is complete", func() bool { return f.noted("is complete") >= bases })
	for range 50 { // in which a base that is not needed would come
		secret = rand.Text()
		zxid = s.write(secret)
	}
	f.end()
	if got := f.noted("is complete"); got != bases {
		t.Errorf("for %q: %d new bases, want %d", keys.Name(), got, bases)
	}
	return secret, zxid
}

func decryptedAt(dir string, zxid int64, keys backupkey.Keys) (data string, err error) {
	state, _, err := offline.Source{Name: dir, Keys: keys}.StateAt(offline.Moment{Zxid: zxid})
	if err != nil {
		return "", err
	}
	return data, state.Export(func(n *txn.ForeignNode) error {
		if n.Path == "/a" {
			data = string(n.Data)
		}
		return nil
	})
}

// A folder goes from clear text to a key, a new key, a public key and back. The command crashes each time, and clients write
// while it is away. Every moment can be restored, and only with the keys.
func TestFollowThroughChangesOfTheKey(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, dir := openSource(t, core.Config{Dir: t.TempDir()}), t.TempDir()
		file := datakey.Generate()
		first := backupkey.Keys{Ring: must(datakey.Parse("keys", file))}
		second := backupkey.Keys{Ring: must(datakey.Parse("keys", must(datakey.Rotate("keys", file))))}
		public, private := newIdentity(t)
		all := backupkey.Keys{Ring: second.Ring, Identities: private.Identities}

		written := make(map[int64]string)
		for i, run := range []struct {
			keys  backupkey.Keys
			bases int
			blind backupkey.Keys // cannot read what it writes
		}{
			{backupkey.Keys{}, 1, all}, {first, 1, private}, {first, 0, backupkey.Keys{}}, {second, 1, first},
			{public, 1, second}, {public, 0, public}, {backupkey.Keys{ClearText: true}, 1, all},
		} {
			if i > 0 {
				written[s.write(fmt.Sprint("away ", i))] = fmt.Sprint("away ", i)
			}
			secret, zxid := followWithKeys(t, s, dir, run.keys, run.bases)
			written[zxid] = secret
			_, changes, _ := offline.Series(storage.Store{}, dir)
			newest := offline.ChangesName(dir, changes[len(changes)-1])
			encrypted := run.keys.Name() != ""
			if _, err := decryptedAt(dir, zxid, run.blind); offline.IsKeyError(err) != encrypted || offline.IsDamage(err) {
				t.Errorf("run %d, without its key: %v", i, err)
			}
			if encrypted && bytes.Contains(must(os.ReadFile(newest)), []byte(secret)) {
				t.Errorf("run %d: %s has the secret", i, newest)
			}
			edit(t, newest, func(b []byte) []byte { return append(b, "\x00\x00\x01\x00torn GENC"...) })
		}
		for zxid, want := range written {
			if got, err := decryptedAt(dir, zxid, all); err != nil || got != want {
				t.Errorf("at %#x, /a has %q and not %q, %v", zxid, got, want, err)
			}
		}
		if report, err := (offline.Source{Name: dir, Keys: all}).InspectSeries(); err != nil || report.Whole() != nil || len(report.Spans) != 1 {
			t.Errorf("%+v, %v", report, err)
		}
		if _, err := (offline.Source{Name: dir, Keys: second}).InspectSeries(); !offline.IsKeyError(err) {
			t.Errorf("without the identity: %v", err)
		}
	})
}

func TestFollowAddsNoClearTextToAnEncryptedFolder(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s, dir := openSource(t, core.Config{Dir: t.TempDir()}), t.TempDir()
		followWithKeys(t, s, dir, backupkey.Keys{Ring: must(datakey.Parse("keys", datakey.Generate()))}, 1)
		for _, refused := range []string{offline.BaseName(dir, 1), offline.ChangesName(dir, 1)} {
			if err := <-follow(t, s, Following{Dir: dir}).done; !offline.IsKeyError(err) || !strings.Contains(err.Error(), refused) {
				t.Errorf("with %s: %v", refused, err)
			}
			must(0, os.Remove(refused))
		}
	})
}
