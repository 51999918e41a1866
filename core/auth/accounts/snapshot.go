package accounts

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk/access"
)

// A table is saved as six lists: the head, then the spaces, former spaces, roles, accounts and tokens, each in the order of
// its keys. A list is a count and its entries; an entry is a length and that much JSON. Counts and lengths have 4 bytes,
// big-endian. The texts have no control characters, which are all that versions of Go escape differently.

// Image is a table at one moment. It can be saved while the table changes.
type Image struct {
	head     head
	spaces   map[string]*access.Space
	former   []formerSpace
	roles    map[string]*access.Role
	accounts map[string]*account
	tokens   map[string]*token
}

// Capture returns an image of the table. It copies only pointers.
func (t *Table) Capture() *Image {
	return &Image{t.head, maps.Clone(t.spaces.byName), t.spaces.former, maps.Clone(t.roles), maps.Clone(t.accounts), maps.Clone(t.tokens)}
}

// Save writes the image.
func (i *Image) Save(w io.Writer) error {
	return errors.Join(
		saveList(w, []head{i.head}), saveList(w, sorted(i.spaces)), saveList(w, i.former),
		saveList(w, sorted(i.roles)), saveList(w, sorted(i.accounts)), saveList(w, sorted(i.tokens)),
	)
}

func sorted[T any](entries map[string]T) (list []T) {
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		list = append(list, entries[key])
	}
	return list
}

func saveList[T any](w io.Writer, list []T) error {
	buf := binary.BigEndian.AppendUint32(nil, uint32(len(list)))
	for _, entry := range list {
		text, _ := json.Marshal(entry) // texts and numbers cannot fail
		if buf = append(binary.BigEndian.AppendUint32(buf, uint32(len(text))), text...); len(buf) > 64<<10 {
			if _, err := w.Write(buf); err != nil {
				return err
			}
			buf = buf[:0]
		}
	}
	_, err := w.Write(buf)
	return err
}

// Load reads what Image.Save wrote, and nothing after it.
func Load(r io.Reader) (*Table, error) {
	t, in := New(), &loader{from: r}
	loadList(in, func(h *head) { t.head = *h })
	loadList(in, t.spaces.put)
	loadList(in, func(f *formerSpace) { t.spaces.former = append(t.spaces.former, *f) })
	loadList(in, func(role *access.Role) { t.roles[role.Name] = role })
	loadList(in, t.putAccount)
	loadList(in, t.putToken)
	if in.err != nil {
		return nil, fmt.Errorf("accounts: %w", in.err)
	}
	for _, list := range t.ExternalStreams {
		indexStreams(t, list)
	}
	return t, nil
}

// loader reads numbers and entries until the first error. It takes an entry of any size, as Save does. A damaged length
// costs no more memory than the input has bytes, because the buffer grows as they arrive.
type loader struct {
	from io.Reader
	buf  bytes.Buffer
	err  error
}

func (l *loader) number() uint32 {
	var n [4]byte
	if l.err == nil {
		_, l.err = io.ReadFull(l.from, n[:])
	}
	return binary.BigEndian.Uint32(n[:])
}

func loadList[T any](l *loader, add func(*T)) {
	for count := l.number(); count > 0 && l.err == nil; count-- {
		size, entry := l.number(), new(T)
		if l.buf.Reset(); l.err == nil {
			_, l.err = io.CopyN(&l.buf, l.from, int64(size))
		}
		if l.err == nil {
			if l.err = json.Unmarshal(l.buf.Bytes(), entry); l.err == nil {
				add(entry)
			}
		}
	}
}
