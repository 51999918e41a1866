package subscriptions

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Image is a table as it was at Capture.
type Image struct {
	LastID        int64           `json:"last_id"`
	History       int64           `json:"history"`
	Subscriptions []*Subscription `json:"subscriptions,omitempty"` // by their IDs
	Roots         []savedRoot     `json:"roots,omitempty"`         // by their paths
}

type savedRoot struct {
	Path       string `json:"path"`
	Everywhere bool   `json:"everywhere,omitempty"`
	Last       int64  `json:"last"`
}

// Capture returns an image that can be saved while the table changes.
func (t *Table) Capture() *Image {
	image := &Image{LastID: t.lastID, History: t.history}
	for s := range t.All() {
		image.Subscriptions = append(image.Subscriptions, s.Clone())
	}
	for key, r := range t.roots.byPath {
		image.Roots = append(image.Roots, savedRoot{key.path, key.everywhere, r.last})
	}
	return image
}

// Save writes the image. Equal tables give equal bytes.
func (i *Image) Save(w io.Writer) error {
	slices.SortFunc(i.Subscriptions, func(a, b *Subscription) int { return cmp.Compare(a.ID, b.ID) })
	slices.SortFunc(i.Roots, func(a, b savedRoot) int {
		switch {
		case a.Path != b.Path:
			return cmp.Compare(a.Path, b.Path)
		case a.Everywhere:
			return 1
		}
		return -1
	})
	text, _ := json.Marshal(i) // texts and numbers cannot fail
	_, err := w.Write(append(binary.BigEndian.AppendUint64(nil, uint64(len(text))), text...))
	return err
}

var errDamaged = errors.New("the subscriptions in the snapshot are damaged")

// Load reads exactly what Save has written.
func Load(r io.Reader) (*Table, error) {
	var length int64
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return nil, fmt.Errorf("subscriptions: %w", err)
	}
	text, err := io.ReadAll(io.LimitReader(r, length))
	if err != nil {
		return nil, fmt.Errorf("subscriptions: %w", err)
	}
	var image Image
	if json.Unmarshal(text, &image) != nil {
		return nil, errDamaged
	}
	t := New()
	t.lastID = image.LastID
	t.history = image.History
	for _, s := range image.Subscriptions {
		if s == nil || s.Selection == nil {
			return nil, errDamaged
		}
		s.digest = s.Selection.Digest()
		t.add(s)
		t.roots.add(s, 0)
	}
	for _, saved := range image.Roots {
		r := t.roots.byPath[rootKey{saved.Path, saved.Everywhere}]
		if r == nil {
			return nil, errDamaged
		}
		r.last = saved.Last
	}
	return t, nil
}
