package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// A value is stored unchanged, so that rules and other protocols can read it. The rest of an entry is in labels: empty keys
// whose names are the entry's key, labelMark and one of these texts. Rules do not take a label for a value.
const (
	labelMark    = "\x00label-"
	numbersLabel = "flags-%d-locks-%d"
	holderLabel  = "holder-" // and the session's ID; attached to the session's lease
	delayLabel   = "delay"   // attached to a lease that outlasts the session by its lock delay
)

// entry is a key as Consul's clients see it.
type entry struct {
	LockIndex   uint64
	Key         string
	Flags       uint64
	Value       []byte
	Session     string `json:",omitempty"`
	CreateIndex int64
	ModifyIndex int64 // 0 if the key does not exist

	lease, delayLease int64
	acquired          bool                 // by this request, so the member must check the lease: a restore makes leases stale
	stored            map[string]sdk.Value // the key and its labels, as they were read
}

func (e *entry) exists() bool { return e.ModifyIndex != 0 }

// spanOf returns the span of a key or a prefix, with the labels.
func spanOf(key string, prefix bool) (sdk.KeySpan, error) {
	if key == "" && !prefix || strings.HasPrefix(key, "/") || strings.Contains(key, "\x00") {
		return sdk.KeySpan{}, badRequest("the key is missing, begins with a slash, or contains a zero byte")
	} else if prefix {
		return sdk.KeyPrefix("/" + key), nil
	}
	return sdk.KeySpan{Start: "/" + key, End: "/" + key + "\x01"}, nil
}

// load reads the entries that the client may see, including those of which only labels are left.
func (c *call) load(ctx context.Context, request sdk.KeyRequest) (entries []*entry, revision int64, err error) {
	request.MaxBytes = 64 << 10 // so a blocking query reserves no memory while it waits
	got, err := c.host.GetKeys(ctx, c.login.Identities, c.Root, request)
	if errors.Is(err, sdk.CodeTooLarge) {
		const copies = 4 // from the member's reply to JSON
		hold := c.memory.Hold()
		if err = hold.Set(ctx, sdk.ForWork, copies*maxRead); err == nil {
			request.MaxBytes, request.Wait = maxRead, 0
			got, err = c.host.GetKeys(ctx, c.login.Identities, c.Root, request)
			hold.Note(sdk.ForReply, copies*(&sdk.KeyResult{Steps: []sdk.KeyStepResult{got}}).Size())
		}
	}
	var e *entry
	for _, k := range got.Keys {
		name, label, isLabel := strings.Cut(k.Key[1:], labelMark)
		if e == nil || e.Key != name {
			e = &entry{Key: name, stored: map[string]sdk.Value{}}
			entries = append(entries, e)
		}
		switch e.stored[k.Key] = k.Value; {
		case !isLabel:
			e.CreateIndex, e.ModifyIndex, e.lease = k.Created, k.Modified, k.Lease
			if len(k.Data) > 0 {
				e.Value = k.Data
			}
		case label == delayLabel:
			e.delayLease = k.Lease
		case !e.exists() || k.Modified < e.CreateIndex: // a client of another protocol has deleted the value
		case strings.HasPrefix(label, holderLabel):
			e.Session = label[len(holderLabel):]
		default:
			_, _ = fmt.Sscanf(label, numbersLabel, &e.Flags, &e.LockIndex)
		}
	}
	return entries, got.Revision, err
}

// steps returns the writes that turn the stored keys into the entry.
func (e *entry) steps() (steps []sdk.KeyStep) {
	kept := map[string]bool{}
	put := func(suffix string, data []byte, lease int64) {
		key := "/" + e.Key + suffix
		step := sdk.KeyStep{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: key}, Data: data, Lease: lease}
		if lease != 0 && lease == e.stored[key].Lease && !e.acquired { // the lease may belong to another account
			step.Lease, step.KeepLease = 0, true
		}
		steps, kept[key] = append(steps, step), true
	}
	if e.exists() {
		put("", e.Value, e.lease)
	}
	if e.Flags != 0 || e.LockIndex != 0 {
		put(labelMark+fmt.Sprintf(numbersLabel, e.Flags, e.LockIndex), nil, e.lease)
	}
	if lease, _ := leasesOf(e.Session); lease != 0 {
		put(labelMark+holderLabel+e.Session, nil, lease)
	}
	if e.delayLease != 0 {
		put(labelMark+delayLabel, nil, e.delayLease)
	}
	for key := range e.stored {
		if !kept[key] {
			steps = append(steps, sdk.KeyStep{Kind: sdk.KeyDelete, Span: sdk.KeySpan{Start: key}})
		}
	}
	return steps
}
