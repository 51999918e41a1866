package rules

import (
	"bytes"
	"encoding/json"
	"errors"
)

// A Change returns the next data of a rule's node from the current data.
type Change func(current []byte) ([]byte, error)

// withoutPast removes the keys in which a rule keeps the one before it.
var withoutPast = Edits{"before": nil, "previous": nil}

// replace returns next with a record of current, for a rollback. If the two are the same rule, it returns current.
func replace(current, next []byte) ([]byte, error) {
	old, err := withoutPast.Apply(current)
	if err != nil {
		return nil, err
	}
	if next, err = withoutPast.Apply(next); err != nil || bytes.Equal(old, next) {
		return current, err
	}
	var was Named
	if err := json.Unmarshal(current, &was); err != nil {
		return nil, err
	}
	return Edits{"before": old, "previous": Quote(was.Module)}.Apply(next)
}

// Rollback is the [Change] that returns the rule before current, with a record of current.
func Rollback(current []byte) (earlier []byte, err error) {
	var r, before Named
	if err := json.Unmarshal(current, &r); err != nil {
		return nil, err
	}
	// A stored rule can have only the key previous, or a key before that is older than it.
	switch whole := json.Unmarshal(r.Before, &before) == nil && before.Module == r.Previous; {
	case whole:
		earlier = r.Before
	case r.Previous == "":
		return nil, errors.New("the rule has no previous module or version")
	default:
		if earlier, err = (Edits{"module": Quote(r.Previous)}).Apply(current); err != nil {
			return nil, err
		}
	}
	return replace(current, earlier)
}

// withMode sets the mode of a rule and of the one before it. So a rollback does not switch a rule on or off again.
func withMode(current []byte, mode string) ([]byte, error) {
	var r Named
	if err := json.Unmarshal(current, &r); err != nil {
		return nil, err
	}
	e := Edits{"mode": Quote(mode)}
	if before, err := e.Apply(r.Before); err == nil {
		e["before"] = before
	}
	return e.Apply(current)
}
