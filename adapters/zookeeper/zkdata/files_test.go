package zkdata

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/adler32"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"

	"github.com/grove-coordination/grove/sdk"
)

// snapshot is the contents of a file with the example.
func snapshot(t testing.TB) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := NewSnapshotWriter(&out, example.sessions, [][]sdk.ACL{sdk.OpenACL(), readers})
	for i := range example.nodes {
		err = errors.Join(err, w.Node(&example.nodes[i]))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// sealed appends more contents and a seal over everything.
func sealed(b, more []byte) []byte {
	b = append(slices.Clip(b), more...)
	return append(binary.BigEndian.AppendUint64(b, uint64(adler32.Checksum(b))), 0, 0, 0, 1, '/')
}

// snappyFile compresses like snappy-java, in blocks.
func snappyFile(b []byte) []byte {
	out := append([]byte(snappyMagic), 0, 0, 0, 1, 0, 0, 0, 1)
	for block := range slices.Chunk(b, 100) {
		compressed := snappy.Encode(nil, block)
		out = append(binary.BigEndian.AppendUint32(out, uint32(len(compressed))), compressed...)
	}
	return out
}

func gzipFile(t *testing.T, b []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func put(t testing.TB, dir, name string, b []byte) File {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return File{Path: path}
}

func TestSnapshotFiles(t *testing.T) {
	plain := snapshot(t)
	digest := make([]byte, 20)
	for name, b := range map[string][]byte{
		"snapshot.5":        plain,
		"snapshot.6":        sealed(plain, digest),                          // since 3.6
		"snapshot.7":        sealed(sealed(plain, digest), make([]byte, 8)), // 3.9
		"snapshot.8.gz":     gzipFile(t, plain),
		"snapshot.9.snappy": snappyFile(plain),
	} {
		var read gathered
		if err := ReadSnapshot(put(t, t.TempDir(), name, b), &read); err != nil || !reflect.DeepEqual(read, example) {
			t.Errorf("%s: %v: read %+v", name, err, read)
		}
	}
}

func TestDamagedSnapshots(t *testing.T) {
	plain := snapshot(t)
	changed := bytes.Replace(plain, []byte("text"), []byte("tExt"), 1)
	at := fmt.Sprintf("at byte %d: ", len(plain)-5)
	for _, c := range []struct {
		name string
		b    []byte
		want string
	}{
		{"snapshot.1", nil, "at byte 0: it ends too early"},
		{"snapshot.1", []byte("PK\x03\x04 and so on, an archive"), `at byte 4: it begins with "PK\x03\x04", and not with "ZKSN"`},
		{"snapshot.1", plain[:100], "at byte 100: it ends too early"},
		{"snapshot.1", plain[:len(plain)-1], fmt.Sprintf("at byte %d: it ends too early", len(plain)-1)},
		{"snapshot.1", changed, at + "the checksum is"},
		{"snapshot.1", append(slices.Clip(plain), 'x'), "more bytes after the end"},
		{"snapshot.1", sealed(plain, make([]byte, 20))[:len(plain)+25], "it ends too early, or"},
		{"snapshot.1.gz", plain, "at byte 0: gzip: invalid header"},
		{"snapshot.1.gz", gzipFile(t, plain)[:50], "it ends too early"},
		{"snapshot.1.snappy", plain, "it is not compressed with snappy"},
		{"snapshot.1.snappy", snappyFile(plain)[:150], "at byte 100: it ends too early"},
	} {
		file := put(t, t.TempDir(), c.name, c.b)
		err := ReadSnapshot(file, &gathered{})
		if err == nil || !strings.HasPrefix(err.Error(), file.Path+": ") || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s of %d bytes: %v, not %q", c.name, len(c.b), err, c.want)
		}
	}
}

// logRecord is a record of a log.
func logRecord(t testing.TB, txn *Txn) []byte {
	t.Helper()
	b, err := AppendTxn(nil, txn)
	if err != nil {
		t.Fatal(err)
	}
	out := binary.BigEndian.AppendUint64(nil, uint64(adler32.Checksum(b)))
	return append(appendBuffer(out, b), recordEnd)
}

// logFile is a log with a creation for each zxid.
func logFile(t testing.TB, zxids ...int64) []byte {
	t.Helper()
	b := appendFileHeader(nil, logMagic)
	for _, zxid := range zxids {
		b = append(b, logRecord(t, &Txn{Zxid: zxid, Op: Op{Type: sdk.OpDelete, Path: "/a"}})...)
	}
	return b
}

const epoch = 1 << 32

func TestLogs(t *testing.T) {
	whole := logFile(t, 3, 4, 5)
	later := logFile(t, 6, epoch+1, epoch+2)
	for name, c := range map[string]struct {
		files map[string][]byte
		after int64
		want  []int64
		error string // with FOLDER for that
	}{
		"from the beginning":   {map[string][]byte{"log.3": whole, "log.6": later}, 2, []int64{3, 4, 5, 6, epoch + 1, epoch + 2}, ""},
		"from the middle":      {map[string][]byte{"log.3": whole, "log.6": later}, 4, []int64{5, 6, epoch + 1, epoch + 2}, ""},
		"nothing new":          {map[string][]byte{"log.3": whole}, 5, nil, ""},
		"no log":               {nil, 5, nil, ""},
		"room at the end":      {map[string][]byte{"log.3": append(slices.Clip(whole), make([]byte, 999)...), "log.6": later}, 4, []int64{5, 6, epoch + 1, epoch + 2}, ""},
		"a torn record":        {map[string][]byte{"log.3": whole[:len(whole)-9]}, 2, []int64{3, 4}, ""},
		"a torn record, zeros": {map[string][]byte{"log.3": append(slices.Clip(whole[:len(whole)-9]), make([]byte, 999)...)}, 2, []int64{3, 4}, ""},
		"a hole":               {map[string][]byte{"log.3": slices.Concat(whole, make([]byte, 99), later[16:])}, 2, []int64{3, 4, 5}, "a record is damaged, and more data follow it"},
		"a damaged end":        {map[string][]byte{"log.3": slices.Concat(whole[:len(whole)-1], []byte{0}, later[16:])}, 2, []int64{3, 4}, "a record is damaged, and more data follow it"},
		"a damaged length":     {map[string][]byte{"log.3": slices.Concat(whole[:25], []byte{1}, whole[26:])}, 2, nil, "at byte 16: a record has the wrong length"},
		"an empty last file":   {map[string][]byte{"log.3": whole, "log.6": nil}, 2, []int64{3, 4, 5}, ""},
		"an empty first file":  {map[string][]byte{"log.3": nil, "log.6": later}, 2, nil, "FOLDER/log.3: at byte 0: it ends too early"},
		"another file":         {map[string][]byte{"log.3": []byte("2026-12-22 a log of something else")}, 2, nil, `FOLDER/log.3: at byte 4: it begins with "2026", and not with "ZKLG"`},
		"a gap":                {map[string][]byte{"log.3": whole}, 1, nil, "FOLDER/log.3: at byte 16: transaction 0x3 follows on 0x1: transactions are missing"},
		"a gap between files":  {map[string][]byte{"log.3": whole, "log.7": logFile(t, 7)}, 2, []int64{3, 4, 5}, "FOLDER/log.7: at byte 16: transaction 0x7 follows on 0x5: transactions are missing"},
		"a missing first one":  {map[string][]byte{"log.3": logFile(t, epoch+7)}, 2, nil, "transaction 0x100000007 follows on 0x2"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for name, b := range c.files {
				put(t, dir, name, b)
			}
			var zxids []int64
			torn, err := ReadLogs(dir, c.after, func(txn *Txn) error {
				zxids = append(zxids, txn.Zxid)
				return nil
			})
			if want := strings.Contains(name, "a torn record"); want != (len(torn) == 1) || want && !strings.HasPrefix(torn[0], filepath.Join(dir, "log.3: at byte ")) {
				t.Errorf("not complete: %v", torn)
			}
			if !slices.Equal(zxids, c.want) {
				t.Errorf("read %x, not %x", zxids, c.want)
			}
			if want := strings.ReplaceAll(c.error, "FOLDER", dir); err == nil != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%v, not %q", err, want)
			}
		})
	}
}

func TestDamagedLogs(t *testing.T) {
	whole := logFile(t, 3, 4, 5)
	size := (len(whole) - 16) / 3
	second := 16 + size
	damage := func(at int, b byte) []byte {
		damaged := slices.Clone(whole)
		damaged[at] = b
		return damaged
	}
	unknown := slices.Clone(whole[:second])
	unknown[second-1-6-4+3] = 99 // the type, before the path /a
	binary.BigEndian.PutUint64(unknown[16:], uint64(adler32.Checksum(unknown[28:second-1])))
	for want, b := range map[string][]byte{
		fmt.Sprintf("at byte %d: the checksum of a record is", second):    damage(second+20, 7),
		fmt.Sprintf("at byte %d: a record has the length -16777", second): damage(second+8, 0xff),
		"at byte 16: transaction 0x3 has the type 99":                     unknown,
	} {
		dir := t.TempDir()
		put(t, dir, "log.3", b)
		_, err := ReadLogs(dir, 2, func(*Txn) error { return nil })
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, not %q", err, want)
		}
	}
}

func TestFolders(t *testing.T) {
	dir := t.TempDir()
	inside := filepath.Join(dir, versionFolder)
	if err := os.Mkdir(inside, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"snapshot.a", "snapshot.1f", "snapshot.9.gz", "snapshot.x", "snapshots", "log.1", "currentEpoch"} {
		put(t, inside, name, nil)
	}
	for _, given := range []string{dir, inside} {
		folder, err := Folder(given)
		if err != nil || folder != inside {
			t.Errorf("%s: %s, %v", given, folder, err)
		}
	}
	list, err := Snapshots(inside)
	if want := []File{
		{filepath.Join(inside, "snapshot.1f"), 31}, {filepath.Join(inside, "snapshot.a"), 10}, {filepath.Join(inside, "snapshot.9.gz"), 9},
	}; err != nil || !slices.Equal(list, want) {
		t.Errorf("%v: %v", err, list)
	}
	if _, err := Folder(filepath.Join(dir, "none")); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
	if _, err := Folder(filepath.Join(inside, "log.1")); err == nil || !strings.Contains(err.Error(), "is not a folder") {
		t.Error(err)
	}
}

func FuzzReadSnapshot(f *testing.F) {
	f.Add(snapshot(f))
	f.Add(snappyFile(snapshot(f)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := readSnapshot(bytes.NewReader(b), &gathered{}); err != nil && !strings.HasPrefix(err.Error(), "at byte ") {
			t.Fatal(err)
		}
		if err := readSnapshot(damaged{&snappyReader{from: bytes.NewReader(b)}}, &gathered{}); err != nil && err.Error() == "" {
			t.Fatal("an error without a text")
		}
	})
}

func FuzzReadLog(f *testing.F) {
	f.Add(logFile(f, 3, 4, 5))
	f.Fuzz(func(t *testing.T, b []byte) {
		l := logReader{after: 2, visit: func(*Txn) error { return nil }}
		err := l.readAll(bytes.NewReader(b))
		if l.after < 2 || err != nil && !strings.HasPrefix(err.Error(), "at byte ") {
			t.Fatal(l.after, err)
		}
	})
}
