package holdings

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// A table is saved as two lists, the sessions and the leases. Each is a count and its entries, in ascending order of ids.
// An entry is a head and a name: the credential of a session, or the user of a lease. Numbers are big-endian.

// head is the part of a saved entry that has a fixed size.
type head struct {
	ID     int64
	Amount int64  // the deadline of a session, or the bytes of a lease
	Epoch  uint32 // of a session
	Shared bool   // of a lease
	Name   uint32 // its length
}

// maxName is above the length of every credential.
const maxName = 8 << 10

// Image is a table at one moment. It can be saved while the table changes.
type Image struct {
	logins map[int64]Login
	leases map[int64]lease // only the names of their users may be read

	services map[int64]string
}

// Capture returns an image of the table.
func (t *Table) Capture() *Image {
	return &Image{maps.Clone(t.logins), maps.Clone(t.leases), maps.Clone(t.services)}
}

// Save writes the image.
func (i *Image) Save(w io.Writer) error {
	out := bufio.NewWriter(w)
	saveList(out, i.logins, func(_ int64, l Login) (head, string) { return head{Amount: l.Deadline, Epoch: l.Epoch}, l.Credential })
	saveList(out, i.leases, func(id int64, l lease) (head, string) {
		user := l.user.User
		if account := i.services[id]; account != "" {
			user = Service(account)
		}
		return head{Amount: l.bytes, Shared: l.shared}, user
	})
	return out.Flush()
}

// saveList writes a list. The writer keeps the first error.
func saveList[T any](out *bufio.Writer, entries map[int64]T, parts func(int64, T) (head, string)) {
	_ = binary.Write(out, binary.BigEndian, uint64(len(entries)))
	for _, id := range slices.Sorted(maps.Keys(entries)) {
		h, name := parts(id, entries[id])
		h.ID, h.Name = id, uint32(len(name))
		_ = binary.Write(out, binary.BigEndian, &h)
		_, _ = out.WriteString(name)
	}
}

// Load reads what Image.Save wrote, and nothing after it.
func Load(r io.Reader) (*Table, error) {
	t := New()
	err := loadList(r, func(h head, credential string) { t.SetLogin(h.ID, Login{credential, h.Epoch, h.Amount}) })
	if err == nil {
		err = loadList(r, func(h head, user string) {
			t.AddLease(h.ID, user, h.Amount)
			if h.Shared {
				t.Attach(h.ID, "")
			}
		})
	}
	if err != nil {
		return nil, fmt.Errorf("users of sessions and leases: %w", err)
	}
	return t, nil
}

var errDamaged = errors.New("an entry is damaged")

func loadList(r io.Reader, add func(head, string)) error {
	var count uint64
	if err := binary.Read(r, binary.BigEndian, &count); err != nil {
		return err
	}
	var h head
	name := make([]byte, maxName)
	for n := range count {
		previous := h.ID
		if err := binary.Read(r, binary.BigEndian, &h); err != nil {
			return err
		}
		if h.Name > maxName || n > 0 && h.ID <= previous {
			return errDamaged
		}
		if _, err := io.ReadFull(r, name[:h.Name]); err != nil {
			return err
		}
		add(h, string(name[:h.Name]))
	}
	return nil
}
