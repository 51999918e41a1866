package main

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func (c *call) getKeys(key string) (any, error) {
	prefix := c.query.Has("recurse") || c.query.Has("keys")
	span, badKey := spanOf(key, prefix)
	index, badIndex := c.number("index")
	wait, badWait := parseDuration("wait", c.query.Get("wait"), 0)
	if err := cmp.Or(badKey, badIndex, badWait, c.exclusive("stale", "consistent")); err != nil {
		return nil, err
	}
	entries, err := c.blockingQuery(prefix, sdk.KeyRequest{
		Span: span, Query: sdk.KeyQuery{NoData: c.query.Has("keys")}, Stale: c.query.Has("stale"),
		After: int64(index), Wait: min(cmp.Or(wait, maxWait/2), maxWait),
	})
	switch {
	case len(entries) == 0:
		c.status = http.StatusNotFound
		return []byte{}, err
	case c.query.Has("keys"):
		var names []string
		separator := c.query.Get("separator")
		for _, e := range entries {
			if before, _, cut := strings.Cut(e.Key[len(key):], separator); cut && separator != "" {
				e.Key = key + before + separator
			}
			names = append(names, e.Key)
		}
		return slices.Compact(names), err
	case c.query.Has("raw") && !prefix:
		return entries[0].Value, err
	}
	return entries, err
}

// blockingQuery returns the entries once they have changed after the client's index, or the time is up.
func (c *call) blockingQuery(prefix bool, request sdk.KeyRequest) ([]*entry, error) {
	// The ModifyIndex of one key is the index of its last change, unless the end of a session may have released the key.
	hasOwnIndex := func(found []*entry) bool {
		return !prefix && len(found) == 1 && found[0].exists() && (found[0].Session != "" || found[0].LockIndex == 0)
	}
	if request.After > 0 && !prefix { // that index may be older than the changes that the member remembers
		entries, revision, err := c.load(c.ctx, sdk.KeyRequest{Span: request.Span, Query: sdk.KeyQuery{NoData: true}, Stale: true})
		if err == nil && hasOwnIndex(entries) && entries[0].ModifyIndex <= request.After {
			request.After = max(request.After, revision)
		}
	}
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	defer context.AfterFunc(c.running, cancel)()
	entries, index, err := c.load(ctx, request)
	if err != nil && c.running.Err() != nil { // after an error, the holder of a lock would give up
		request.Wait = 0
		entries, index, err = c.load(c.ctx, request)
	}
	if hasOwnIndex(entries) {
		index = entries[0].ModifyIndex
	}
	c.setIndex(index)
	return slices.DeleteFunc(entries, func(e *entry) bool { return !e.exists() }), err
}

func (c *call) putKey(key string) (any, error) {
	index, badIndex := c.number("cas")
	flags, badFlags := c.number("flags")
	value, badBody := c.body()
	if err := cmp.Or(badIndex, badFlags, badBody, c.exclusive("cas", "acquire", "release")); err != nil {
		return nil, err
	}
	op := operation{Verb: "set", Key: key, Value: value, Flags: flags, Index: index}
	op.Session = c.query.Get("acquire") + c.query.Get("release")
	for parameter, verb := range map[string]string{"cas": "cas", "acquire": "lock", "release": "unlock"} {
		if c.query.Has(parameter) {
			op.Verb = verb
		}
	}
	return c.try(op)
}

func (c *call) deleteKeys(key string) (any, error) {
	span, badKey := spanOf(key, c.query.Has("recurse"))
	index, badIndex := c.number("cas")
	if err := cmp.Or(badKey, badIndex, c.exclusive("cas", "recurse")); err != nil {
		return nil, err
	} else if c.query.Has("cas") {
		return c.try(operation{Verb: "delete-cas", Key: key, Index: index})
	}
	_, err := c.write(&sdk.KeyTxn{Then: []sdk.KeyStep{{Kind: sdk.KeyDelete, Span: span}}})
	return true, err
}

// try runs one operation, and reports whether its condition held.
func (c *call) try(op operation) (bool, error) {
	_, err := c.commit([]operation{op})
	if failed, ok := errors.AsType[conflict](err); ok && failed.What != errNoSession.text {
		return false, nil
	}
	return true, err
}

func (c *call) number(name string) (uint64, error) {
	n, err := strconv.ParseUint(c.query.Get(name), 10, 64)
	if err != nil && c.query.Has(name) {
		return 0, badRequest("%s must be a number from 0 to 2^64-1", name)
	}
	return n, nil
}

func (c *call) exclusive(names ...string) error {
	if names = slices.DeleteFunc(names, func(name string) bool { return !c.query.Has(name) }); len(names) > 1 {
		return badRequest("the parameters %s conflict", strings.Join(names, " and "))
	}
	return nil
}

func parseDuration(name, text string, fallback time.Duration) (time.Duration, error) {
	d, err := time.ParseDuration(cmp.Or(text, fallback.String()))
	if err != nil || d < 0 {
		return 0, badRequest("%s must be a duration such as 15s", name)
	}
	return d, nil
}
