package unread

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"weak"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

const fileStart = "GUNR\x01" // the magic and the version

// block describes one file. Only its caches change.
type block struct {
	digest   string // of the selection
	from, to sdk.Position
	size     int64 // of its entries, by Entry.Size
	zxid     int64 // of its first entry; 0 if it has none
	time     int64 // likewise
	shutOuts int   // the number of its entries that shut the reader out
	stored   int64 // the bytes of the file

	content weak.Pointer[content]   // readers share it until a garbage collection finds it unused
	shutOut map[string]sdk.Position // by path: the last of those entries; nil until it is needed
	shown   []uint64                // the sorted hashes of the paths that are not hidden; likewise
}

type content struct{ entries []Entry }

// backlog has the blocks of one selection, the oldest first. Each begins where the one before ends. It never changes.
type backlog []*block

// end returns where the backlog ends, or the zero position if it has no block.
func (b backlog) end() sdk.Position {
	if len(b) == 0 {
		return sdk.Position{}
	}
	return b[len(b)-1].to
}

// sizes returns the size of the entries, and the bytes of the files.
func (b backlog) sizes() (size, stored int64) {
	for _, next := range b {
		size += next.size
		stored += next.stored
	}
	return size, stored
}

const nameFormat = "%x-%x-%x-%x-%x-%x-%x-%x"

func (b *block) name() string {
	return b.digest + "-" + fmt.Sprintf(nameFormat, b.from.Zxid, b.from.Index, b.to.Zxid, b.to.Index, b.size, b.zxid, b.time, b.shutOuts)
}

// parseName returns the block with a name, or nil.
func parseName(name string) *block {
	digest, rest, _ := strings.Cut(name, "-")
	b := &block{digest: digest}
	_, err := fmt.Sscanf(rest, nameFormat, &b.from.Zxid, &b.from.Index, &b.to.Zxid, &b.to.Index, &b.size, &b.zxid, &b.time, &b.shutOuts)
	if err != nil || b.name() != name {
		return nil
	}
	return b
}

func (k *Keeper) pathOf(b *block) string { return filepath.Join(k.folder.Path, b.name()) }

// storedEntries is the form in which files and answers have entries. Equal ACLs that follow each other are stored once.
type storedEntries struct {
	Entries []Entry // without their ACLs
	ACLs    [][]sdk.ACL
	Numbers []int // for each entry: that of its ACL from 1 on, or 0
}

// encodeEntries returns some entries, compressed.
func encodeEntries(entries []Entry) ([]byte, error) {
	stored := storedEntries{Entries: slices.Clone(entries), Numbers: make([]int, len(entries))}
	for i := range stored.Entries {
		e := &stored.Entries[i]
		if len(e.ACL) == 0 {
			continue
		}
		if len(stored.ACLs) == 0 || !slices.Equal(e.ACL, stored.ACLs[len(stored.ACLs)-1]) {
			stored.ACLs = append(stored.ACLs, e.ACL)
		}
		stored.Numbers[i] = len(stored.ACLs)
		e.ACL = nil
	}
	text, err := encode(stored)
	if err != nil {
		return nil, err
	}
	return blockfiles.Compress(nil, text)
}

// decodeEntries reads what encodeEntries has returned.
func decodeEntries(compressed []byte) ([]Entry, error) {
	text, err := blockfiles.Decompress(compressed)
	if err != nil {
		return nil, err
	}
	var stored storedEntries
	if err := gob.NewDecoder(bytes.NewReader(text)).Decode(&stored); err != nil {
		return nil, err
	}
	for i, number := range stored.Numbers {
		if i >= len(stored.Entries) || number < 0 || number > len(stored.ACLs) {
			return nil, blockfiles.ErrFormat
		}
		if number > 0 {
			stored.Entries[i].ACL = stored.ACLs[number-1]
		}
	}
	return stored.Entries, nil
}

// write makes a durable file for the entries of a range.
func (k *Keeper) write(digest string, from, to sdk.Position, entries []Entry) (*block, error) {
	b := &block{digest: digest, from: from, to: to}
	for i := range entries {
		b.size += int64(entries[i].Size())
		if entries[i].ShutsOut {
			b.shutOuts++
		}
	}
	if len(entries) > 0 {
		b.zxid = entries[0].At.Zxid
		b.time = entries[0].Time
	}
	compressed, err := encodeEntries(entries)
	if err != nil {
		return nil, err
	}
	sealed, checksum, err := blockfiles.Seal(compressed, []byte(digest), k.folder.Cipher)
	if err != nil {
		return nil, err
	}
	head, err := blockfiles.EndHeader([]byte(fileStart), blockfiles.KeyOf(k.folder.Cipher))
	if err != nil {
		return nil, err
	}
	file := append(binary.BigEndian.AppendUint32(head, checksum), sealed...)
	b.stored = int64(len(file))
	if err := os.MkdirAll(k.folder.Path, 0o700); err != nil {
		return nil, err
	}
	k.folder.NoteWritten(k.folder.Path)
	return b, disk.WriteFile(k.pathOf(b), string(file))
}

// readFile returns the entries of a file, and the id of its key.
func readFile(path, digest string, cipher disk.Cipher) (entries []Entry, key string, err error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, "", blockfiles.ReadError(path, 0, err)
	}
	key, size, err := blockfiles.ParseHeaderEnd(file, len(fileStart))
	if err == nil && (!bytes.HasPrefix(file, []byte(fileStart)) || len(file) < size+4) {
		err = blockfiles.ErrFormat
	}
	var compressed []byte
	if err == nil {
		compressed, err = blockfiles.Unseal(file[size+4:], binary.BigEndian.Uint32(file[size:]), key, []byte(digest), cipher)
	}
	if err == nil {
		entries, err = decodeEntries(compressed)
	}
	if err != nil {
		return nil, key, blockfiles.Damaged(path, 0, err)
	}
	return entries, key, nil
}

// load returns the entries of a block. Run may have renamed or deleted its file, so only Run can tell whether a failure is
// damage.
func (k *Keeper) load(b *block) (*content, error) {
	k.mu.Lock()
	loaded := b.content.Value()
	k.mu.Unlock()
	if loaded != nil {
		return loaded, nil
	}
	entries, _, err := readFile(k.pathOf(b), b.digest, k.folder.Cipher)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		k.suspects[b] = true
		k.folder.Wake()
		return nil, fmt.Errorf("%w: %w", ErrAgain, err)
	}
	loaded = &content{entries}
	b.content = weak.Make(loaded)
	return loaded, nil
}
