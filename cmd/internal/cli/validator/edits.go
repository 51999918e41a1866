package validator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// edits maps keys of a JSON object to their new values. Nil removes a key.
type edits map[string]json.RawMessage

// quote returns a text as JSON, or nil for "".
func quote(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	value, _ := json.Marshal(text) // a text cannot fail
	return value
}

// trueOrNil returns true as JSON, or nil for false.
func trueOrNil(on bool) json.RawMessage {
	if on {
		return json.RawMessage("true")
	}
	return nil
}

// apply returns the JSON object with the edits applied. All other keys keep their values.
func (e edits) apply(object []byte) ([]byte, error) {
	all := edits{}
	if err := json.Unmarshal(object, &all); err != nil {
		return nil, err
	}
	maps.Copy(all, e)
	maps.DeleteFunc(all, func(_ string, value json.RawMessage) bool { return value == nil })
	return json.Marshal(all)
}

// withoutPast removes the keys in which a rule keeps the one before it.
var withoutPast = edits{"before": nil, "previous": nil}

// succession builds the node of a rule that replaces another.
type succession struct {
	wholeRules bool // the cluster can keep the whole rule before; otherwise only its module
}

// replace returns next with a record of current, for a rollback. If the two are the same rule, it returns current.
func (s succession) replace(current, next []byte) ([]byte, error) {
	old, err := withoutPast.apply(current)
	if err != nil {
		return nil, err
	}
	if next, err = withoutPast.apply(next); err != nil || bytes.Equal(old, next) {
		return current, err
	}
	var was, is rule
	if err := errors.Join(json.Unmarshal(current, &was), json.Unmarshal(next, &is)); err != nil {
		return nil, err
	}
	switch {
	case s.wholeRules:
		return edits{"before": old, "previous": quote(was.Module)}.apply(next)
	case was.Module == is.Module:
		return edits{"previous": quote(was.Previous)}.apply(next)
	}
	return edits{"previous": quote(was.Module)}.apply(next)
}

// back returns the rule before current, with a record of current.
func (s succession) back(current []byte) (earlier []byte, err error) {
	var r, before rule
	if err := json.Unmarshal(current, &r); err != nil {
		return nil, err
	}
	// The command of release 0.2.0 changes the keys module and previous, and leaves an outdated key before.
	switch whole := json.Unmarshal(r.Before, &before) == nil && before.Module == r.Previous; {
	case whole:
		earlier = r.Before
	case r.Previous == "":
		return nil, errors.New("the rule has no previous module or version")
	default:
		if earlier, err = (edits{"module": quote(r.Previous)}).apply(current); err != nil {
			return nil, err
		}
	}
	return s.replace(current, earlier)
}

// withMode sets the mode of a rule and of the one before it. So a rollback does not switch a rule on or off again.
func withMode(current []byte, mode string) ([]byte, error) {
	var r rule
	if err := json.Unmarshal(current, &r); err != nil {
		return nil, err
	}
	e := edits{"mode": quote(mode)}
	if before, err := e.apply(r.Before); err == nil {
		e["before"] = before
	}
	return e.apply(current)
}

// Store reads and writes the nodes of rules, as a client does.
type Store interface {
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	Set(ctx context.Context, path string, data []byte, version int32) (sdk.Stat, error)
}

// SetMode switches a rule to enforce, warn, audit or off.
func SetMode(ctx context.Context, c Store, name, mode string) error {
	_, err := changeRule(ctx, c, name, func(_ succession, current []byte) ([]byte, error) { return withMode(current, mode) })
	return err
}

// Rewrite gives a rule the paths, the schema, the expressions and the parameters of another one. The rule keeps its other
// settings, and a record of itself for a rollback. Without a list of checks, even an empty one, it also keeps its checks,
// and its parameters unless it gets others: a client of release 0.3.0 knows neither.
func Rewrite(ctx context.Context, c Store, name string, next *admit.Rule) error {
	paths, err := json.Marshal(next.Paths)
	if err != nil {
		return err
	}
	wanted := edits{"paths": paths, "schema": next.Schema, "cel": quote(next.CEL), "message": quote(next.Message)}
	for _, key := range foreignKeys[next.Kind()] {
		wanted[key] = nil
	}
	delete(wanted, "checks")
	delete(wanted, "params")
	if next.Checks != nil || next.Params != "" {
		wanted["params"] = quote(next.Params)
	}
	if next.Checks != nil {
		wanted["checks"] = nil
	}
	if len(next.Checks) > 0 {
		wanted["checks"], _ = json.Marshal(next.Checks) // texts cannot fail
	}
	_, err = changeRule(ctx, c, name, new(vetting).edit(wanted))
	return err
}

// changeRule replaces the node of a rule by what change makes of it, and returns the rule as it was. It fails if another
// client changes the rule at the same time.
func changeRule(ctx context.Context, c Store, name string, change func(s succession, current []byte) ([]byte, error)) (was rule, err error) {
	path := rule{Name: name}.path()
	data, stat, err := c.Get(ctx, path)
	if err != nil {
		return was, err
	}
	_ = json.Unmarshal(data, &was) // change reports a node that is no rule
	ctx, cancel := whileCompiling(ctx)
	defer cancel()
	write := func(s succession) error {
		next, err := change(s, data)
		if err == nil {
			_, err = c.Set(ctx, path, next, stat.Version)
		}
		return err
	}
	if err = write(succession{wholeRules: true}); mayNeedLevel(err) {
		err = write(succession{})
	}
	return was, err
}

// mayNeedLevel reports whether the feature level may be why a rule was refused. Earlier releases give no reason.
func mayNeedLevel(err error) bool {
	_, explained := errors.AsType[*sdk.Refusal](err)
	return errors.Is(err, sdk.CodeBadArguments) && !explained || needsLevel(err)
}

// needsLevel reports whether the server has refused a rule because of the feature level.
func needsLevel(err error) bool {
	refusal, explained := errors.AsType[*sdk.Refusal](err)
	return explained && strings.HasPrefix(refusal.Reason, admit.NeedsLevel)
}

// withoutPath returns the refusal of a rule without the path of its node, which tells the user nothing.
func withoutPath(err error) error {
	if refusal, ok := errors.AsType[*sdk.Refusal](err); ok {
		return refusal
	}
	if errors.Is(err, sdk.CodeBadArguments) {
		return sdk.CodeBadArguments
	}
	return err
}
