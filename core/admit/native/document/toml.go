package document

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"

	"github.com/grove-coordination/grove/sdk/validators/schema"
)

func parseTOML(data []byte) (any, error) {
	data = withoutBOM(data)
	if err := checkUTF8(data); err != nil {
		return nil, err
	}
	var parser unstable.Parser
	var b tomlBuilder
	root := newTable(byHeader, 1)
	current := root
	for parser.Reset(data); parser.NextExpression(); {
		var err error
		n := parser.Expression()
		if n.Kind == unstable.KeyValue {
			err = b.assign(current, n)
		} else {
			current, err = b.open(root, n)
		}
		if err != nil {
			return nil, errorAt(data, b.offset, err)
		}
	}
	if syntax, ok := errors.AsType[*unstable.ParserError](parser.Error()); ok {
		offset := cap(data) - cap(syntax.Highlight) // it is a part of data, or nil at the end
		return nil, errorAt(data, min(max(offset, 0), len(data)), syntax)
	}
	return root.values, parser.Error()
}

// origin says what has made a table. That decides which later lines may add to it.
type origin int

const (
	byLongerHeader origin = iota // a in [a.b]
	byHeader                     // [a]
	byListHeader                 // [[a]]
	byKey                        // a.b = 1, or a = {}
)

// table is a table of TOML while it is being read.
type table struct {
	values map[string]any
	below  map[string]*table // those of the values that can still grow; of a list, its last table
	origin origin
	depth  int
}

func newTable(o origin, depth int) *table {
	return &table{values: map[string]any{}, below: map[string]*table{}, origin: o, depth: depth}
}

// enter returns the table for one part of a header or of a dotted key. It creates the table if need be.
func (t *table) enter(key string, o origin) (*table, error) {
	next := t.below[key]
	switch {
	case t.values[key] == nil:
	case next == nil:
		return nil, definedTwice(key)
	case o == byLongerHeader, o == byKey && next.origin == byKey:
		return next, nil
	case o == byHeader && next.origin == byLongerHeader:
		next.origin = byHeader
		return next, nil
	case o != byListHeader || next.origin != byListHeader:
		return nil, definedTwice(key)
	}
	next = newTable(o, t.depth+1)
	t.below[key] = next
	if o == byListHeader {
		list, _ := t.values[key].([]any)
		t.values[key] = append(list, next.values)
		next.depth++
	} else {
		t.values[key] = next.values
	}
	if next.depth > schema.MaxDepth {
		return nil, schema.ErrTooDeep
	}
	return next, nil
}

func definedTwice(key string) error { return fmt.Errorf("the key %.100q is already defined", key) }

// tomlBuilder turns the library's syntax tree into values. The library's own conversion takes quadratic time for the keys.
type tomlBuilder struct {
	offset int // of the last key or scalar, for the line of an error
}

// descend follows the key of a node up to its last part, and returns that part with its table.
func (b *tomlBuilder) descend(t *table, n *unstable.Node, o origin) (_ *table, last string, err error) {
	for parts := n.Key(); err == nil && parts.Next(); {
		last, b.offset = string(parts.Node().Data), int(parts.Node().Raw.Offset)
		if !parts.IsLast() {
			t, err = t.enter(last, o)
		}
	}
	return t, last, err
}

// open returns the table that a header begins.
func (b *tomlBuilder) open(root *table, header *unstable.Node) (*table, error) {
	t, key, err := b.descend(root, header, byLongerHeader)
	switch {
	case err != nil:
		return nil, err
	case header.Kind == unstable.ArrayTable:
		return t.enter(key, byListHeader)
	}
	return t.enter(key, byHeader)
}

// assign adds a key and its value to a table.
func (b *tomlBuilder) assign(t *table, pair *unstable.Node) error {
	t, key, err := b.descend(t, pair, byKey)
	switch {
	case err != nil:
		return err
	case t.values[key] != nil:
		return definedTwice(key)
	}
	t.values[key], err = b.value(pair.Value(), t.depth)
	return err
}

func (b *tomlBuilder) value(n *unstable.Node, depth int) (any, error) {
	switch {
	case n.Kind == unstable.String:
		return string(n.Data), nil
	case n.Kind != unstable.Array && n.Kind != unstable.InlineTable:
		b.offset = int(n.Raw.Offset)
		return tomlScalar(n.Data)
	case depth == schema.MaxDepth:
		return nil, schema.ErrTooDeep
	case n.Kind == unstable.InlineTable:
		t := newTable(byKey, depth+1)
		for pairs := n.Children(); pairs.Next(); {
			if err := b.assign(t, pairs.Node()); err != nil {
				return nil, err
			}
		}
		return t.values, nil
	}
	list := []any{}
	for items := n.Children(); items.Next(); {
		item, err := b.value(items.Node(), depth+1)
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	return list, nil
}

// tomlScalar converts a boolean, a number, a date or a time. The library offers that only for a whole document.
func tomlScalar(text []byte) (any, error) {
	var alone struct{ V any }
	if err := toml.Unmarshal(append([]byte("V="), text...), &alone); err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "toml: "))
	}
	return fromTOML(alone.V)
}

// fromTOML converts one of the library's scalars. A time without an offset gets none, so no time zone matters.
func fromTOML(value any) (any, error) {
	switch value := value.(type) {
	case int64:
		return json.Number(strconv.FormatInt(value, 10)), nil
	case float64:
		return fraction(value, 64)
	case time.Time:
		return value.Format(time.RFC3339Nano), nil
	case toml.LocalDate, toml.LocalTime, toml.LocalDateTime:
		return fmt.Sprint(value), nil
	}
	return value, nil
}
