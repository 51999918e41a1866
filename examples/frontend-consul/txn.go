package main

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

type operation struct {
	Verb, Key, Session string
	Value              []byte
	Flags, Index       uint64
}

// conflict is the error of an operation whose condition does not hold.
type conflict struct {
	OpIndex int
	What    string
}

func (e conflict) Error() string { return e.What }

type result struct{ KV entry }

func (c *call) txn(string) (any, error) {
	var request []struct {
		KV                            *operation
		Node, Service, Check, Session any
	}
	if err := c.decode(&request); err != nil {
		return nil, err
	} else if len(request) > maxOperations {
		return nil, fmt.Errorf("%w: a transaction can have %d operations", sdk.CodeTooLarge, maxOperations)
	}
	var ops []operation
	for _, op := range request {
		if op.KV == nil {
			return nil, badRequest("operations other than KV are not supported")
		}
		ops = append(ops, *op.KV)
	}
	results, err := c.commit(ops)
	if failed, ok := errors.AsType[conflict](err); ok {
		c.status = http.StatusConflict
		return map[string]any{"Results": nil, "Errors": []conflict{failed}}, nil
	}
	return map[string]any{"Results": results, "Errors": nil}, err
}

// draft runs operations on a copy of their entries. Its comparisons hold if the stored entries are still the same.
type draft struct {
	sdk.KeyTxn
	entries, changed map[string]*entry
	results          []result
}

// pending stands for the revision that the draft will get.
const pending = -1

// commit applies all operations or none. It starts again if another client has changed their entries meanwhile.
func (c *call) commit(ops []operation) ([]result, error) {
	for {
		d := &draft{entries: map[string]*entry{}, changed: map[string]*entry{}, results: []result{}}
		for i, op := range ops {
			if err := c.fetch(d, op); err != nil {
				return nil, err
			} else if held, err := c.apply(d, op); err == errNoSession {
				return nil, conflict{i, errNoSession.text}
			} else if err != nil {
				return nil, err
			} else if !held {
				return nil, conflict{i, fmt.Sprintf("the condition of %s does not hold for the key %q", op.Verb, op.Key)}
			}
		}
		for _, key := range slices.Sorted(maps.Keys(d.changed)) {
			d.Then = append(d.Then, d.changed[key].steps()...)
		}
		outcome, err := c.write(&d.KeyTxn)
		if errors.Is(err, sdk.CodeNoLease) {
			return nil, errNoSession
		} else if err != nil {
			return nil, err
		} else if !outcome.Held {
			continue
		}
		for i := range d.results {
			for _, index := range []*int64{&d.results[i].KV.CreateIndex, &d.results[i].KV.ModifyIndex} {
				if *index == pending {
					*index = outcome.Revision
				}
			}
		}
		return d.results, nil
	}
}

// write sends a transaction, and passes the warnings of rules on to the client.
func (c *call) write(txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	reply, err := c.do(sdk.Op{Kind: sdk.OpKeys, Path: string(c.Root), Keys: txn})
	for _, warning := range reply.Warnings {
		c.w.Header().Add("Warning", fmt.Sprintf("299 - %q", warning))
	}
	return reply.Keys, err
}

// fetch adds the entries of an operation to the draft.
func (c *call) fetch(d *draft, op operation) error {
	span, err := spanOf(op.Key, strings.HasSuffix(op.Verb, "-tree"))
	if err != nil {
		return err
	}
	reads := strings.HasPrefix(op.Verb, "get")
	entries, revision, err := c.load(c.ctx, sdk.KeyRequest{Span: span, Query: sdk.KeyQuery{NoData: !reads}})
	unchanged := sdk.KeyComparison{Span: span, Field: sdk.KeyModified, Relation: sdk.KeyLess, Number: revision + 1}
	if op.Verb == "set" { // depends only on which keys and labels exist, so concurrent sets need not start again
		unchanged.Field = sdk.KeyCreated
	}
	d.If = append(d.If, unchanged)
	for _, e := range append(entries, &entry{Key: op.Key}) {
		for key, value := range e.stored { // the comparison of the span does not notice deletes
			d.If = append(d.If, sdk.KeyComparison{Span: sdk.KeySpan{Start: key}, Field: sdk.KeyCreated, Number: value.Created})
		}
		if e.delayLease != 0 { // the end of a session moves this label to another lease
			label := sdk.KeySpan{Start: "/" + e.Key + labelMark + delayLabel}
			d.If = append(d.If, sdk.KeyComparison{Span: label, Field: sdk.KeyLease, Number: e.delayLease})
		}
		if d.entries[e.Key] == nil || e.exists() && d.changed[e.Key] == nil {
			d.entries[e.Key] = e
		}
	}
	return err
}

// apply runs an operation on the draft, and reports whether its condition holds.
func (c *call) apply(d *draft, op operation) (held bool, err error) {
	e := d.entries[op.Key]
	current, holder := e.ModifyIndex == int64(op.Index), e.Session != "" && e.Session == op.Session
	remove := func(e *entry) { *e, d.changed[e.Key] = entry{Key: e.Key, stored: e.stored}, e }
	report := func(e entry) {
		if !strings.HasPrefix(op.Verb, "get") {
			e.Value = nil
		}
		d.results = append(d.results, result{e})
	}
	switch op.Verb {
	case "get-tree", "delete-tree":
		for _, key := range slices.Sorted(maps.Keys(d.entries)) {
			if e := d.entries[key]; !e.exists() || !strings.HasPrefix(key, op.Key) {
				continue
			} else if op.Verb == "get-tree" {
				report(*e)
			} else {
				remove(e)
			}
		}
		return true, nil
	case "get", "get-or-empty":
		report(*e)
		return e.exists() || op.Verb == "get-or-empty", nil
	case "check-index":
		report(*e)
		return e.exists() && current, nil
	case "check-session":
		report(*e)
		return holder, nil
	case "check-not-exists":
		return !e.exists(), nil
	case "delete", "delete-cas":
		held = op.Verb == "delete" || !e.exists() || current
		remove(e)
		return held, nil
	case "set", "cas":
		held = op.Verb == "set" || current
	case "lock":
		held, err = c.acquire(e, op.Session)
		e.acquired = held
	case "unlock":
		held, e.Session, e.lease, e.delayLease = holder, "", 0, 0
	default:
		return false, badRequest("the verb %q is not supported", op.Verb)
	}
	if e.CreateIndex = e.stored["/"+e.Key].Created; e.CreateIndex == 0 {
		e.CreateIndex = pending
	}
	e.Value, e.Flags, e.ModifyIndex, d.changed[e.Key] = op.Value, op.Flags, pending, e
	report(*e)
	return held, err
}
