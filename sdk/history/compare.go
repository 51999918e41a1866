package history

import (
	"bytes"
	"context"
	"fmt"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/textdiff"
)

// Comparison says how two versions of a node's data differ.
type Comparison struct {
	From, To Change
	Equal    bool   // both have the same bytes; nil data equals empty data
	Text     bool   // both are UTF-8 without a zero byte
	Diff     string // the lines that differ, in the unified format; "" if the versions are equal or not both text
}

// Compare reads two versions of a node, as [Version] does, and compares their data.
func Compare(ctx context.Context, c Client, path string, from, to int32) (Comparison, error) {
	return compare(ctx, c, path, false, func(side int) (Change, error) { return Version(ctx, c, path, []int32{from, to}[side]) })
}

// CompareAt is [Compare] for the changes with two values of [Change.Number].
func CompareAt(ctx context.Context, c Client, path string, from, to int) (Comparison, error) {
	return compare(ctx, c, path, true, func(side int) (Change, error) { return VersionAt(ctx, c, path, sdk.AnyVersion, []int{from, to}[side]) })
}

// reserver is a Client in a server, which limits the memory of a request.
type reserver interface {
	Reserve(ctx context.Context, bytes int) error
}

func compare(ctx context.Context, c Client, path string, byNumber bool, read func(side int) (Change, error)) (Comparison, error) {
	a, err := read(0)
	if err != nil {
		return Comparison{}, err
	}
	b, err := read(1)
	if err != nil {
		return Comparison{}, err
	}
	result := Comparison{From: a, To: b, Equal: bytes.Equal(a.Data, b.Data), Text: isText(a.Data) && isText(b.Data)}
	if memory, ok := c.(reserver); ok && result.Text && !result.Equal {
		if err := memory.Reserve(ctx, textdiff.Cost(a.Data, b.Data)); err != nil {
			return Comparison{}, err
		}
	}
	if result.Text {
		label := func(c Change) string {
			if byNumber {
				return fmt.Sprintf("%s number %d", path, c.Number)
			}
			return fmt.Sprintf("%s version %d", path, c.Version)
		}
		result.Diff = textdiff.Unified(label(a), a.Data, label(b), b.Data)
	}
	return result, nil
}

func isText(data []byte) bool { return utf8.Valid(data) && bytes.IndexByte(data, 0) < 0 }
