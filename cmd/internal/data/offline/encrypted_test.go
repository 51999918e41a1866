package offline

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core/replica/disk"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newKeys() backupkey.Keys {
	return backupkey.Keys{Ring: must(datakey.Parse("keys", datakey.Generate()))}
}

func encryptedFile(keys backupkey.Keys, state string) []byte {
	var out bytes.Buffer
	must(0, write(&out, made{head: Head{Cluster: "c", Index: 7}, state: state}, keys))
	return out.Bytes()
}

// readState returns the state in a saved file, which it reads to its end.
func readState(data []byte, keys backupkey.Keys) (string, error) {
	p, err := Source{piped: data, Keys: keys}.openFile()
	if err != nil {
		return "", err
	}
	defer p.Close()
	state, err := io.ReadAll(stateReader{p})
	return string(state), err
}

// Damage never looks like a wrong key. Someone who also corrects the checksum gets no change past the key.
func TestEncryptedFileWithAnyByteChanged(t *testing.T) {
	keys, secret := newKeys(), rand.Text()
	data := encryptedFile(keys, secret)
	if got, err := readState(data, keys); got != secret || err != nil || bytes.Contains(data, []byte(secret)) {
		t.Fatalf("%q, %v, from %q", got, err, data)
	}
	for _, wrong := range []backupkey.Keys{{}, newKeys()} {
		if _, err := readState(data, wrong); !IsKeyError(err) || IsDamage(err) || !strings.Contains(err.Error(), keys.Name()) {
			t.Errorf("with %q: %v", wrong.Name(), err)
		}
	}
	for i := range data {
		bad := bytes.Clone(data)
		bad[i] ^= 0x20
		for _, damaged := range [][]byte{bad, data[:i]} {
			for _, keys := range []backupkey.Keys{keys, {}} {
				if _, err := readState(damaged, keys); !IsDamage(err) || IsKeyError(err) {
					t.Errorf("damage at byte %d: %v", i, err)
				}
			}
		}
		if covered := len(data) - sha256.Size; i < covered {
			sum := sha256.Sum256(bad[:covered])
			if _, err := readState(append(bad[:covered], sum[:]...), keys); err == nil {
				t.Errorf("a forged byte %d passes", i)
			}
		}
	}
}

func TestDiagnoseEncryptedFile(t *testing.T) {
	keys, state := newKeys(), make([]byte, 2<<20)
	rand.Read(state)
	data := encryptedFile(keys, string(state))
	data[500_000] ^= 1
	var before int
	said := Source{piped: data, Keys: keys}.Diagnose()
	if _, err := fmt.Sscanf(said, "the damage is before byte %d", &before); err != nil || before < 500_000 || before > 600_000 {
		t.Error(said)
	}
}

// Blocks with right checksums cannot be swapped, left out or replaced by clear text, and a wrong length is no torn write.
func TestEncryptedChangesKeepTheirOrder(t *testing.T) {
	keys, name, head := newKeys(), filepath.Join(t.TempDir(), "changes"), ChangesHead{Cluster: "c", Index: 7, Term: 1}
	c := must(CreateChanges(storage.Store{}, name, head, keys))
	var ends []int64
	for index := range uint64(3) {
		must(0, c.Append([]disk.Stored{{Index: 8 + index, Term: 1, Kind: disk.KindNoop}}))
		ends = append(ends, c.Size)
	}
	must(0, c.write(c.z.EncodeAll(disk.AppendFramed(nil, disk.Stored{Index: 11, Term: 1, Kind: disk.KindNoop}), nil), 11))
	must(0, c.Close())
	data := must(os.ReadFile(name))
	begin, second, third, clearText := data[:ends[0]], data[ends[0]:ends[1]], data[ends[1]:ends[2]], data[ends[2]:]

	for what, content := range map[string][]byte{
		"whole":        slices.Concat(begin, second, third),
		"swapped":      slices.Concat(begin, third, second),
		"left out":     slices.Concat(begin, third),
		"clear text":   slices.Concat(begin, second, third, clearText),
		"wrong length": slices.Concat(begin, []byte{1}, second[1:], third),
	} {
		must(0, os.WriteFile(name, content, 0o600))
		var last error
		for _, last = range follow(storage.Store{}, name, head, keys) {
		}
		if IsDamage(last) == (what == "whole") || what == "whole" && last != nil {
			t.Errorf("%s: %v", what, last)
		}
	}
}
