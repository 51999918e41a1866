package http

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// mostEntries limits the users, roles, tokens or spaces in an answer.
const mostEntries = 1000

// askAccess sends a request about accounts through the session of the caller. The host decides whether the caller may.
func askAccess(c *call, request access.Request) (reply access.Reply, err error) {
	var m sdk.Message
	err = c.as(func(s *caller) (err error) {
		m, err = s.do(c.ctx, &sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())})
		if request.Do.Reads() && errors.Is(err, errLoginChanged) {
			return errNotSent
		}
		return err
	})
	switch {
	case err != nil:
		return reply, err
	case isTooLarge(m.Result.Refusal):
		return reply, errTooLarge(m.Result.Refusal.Reason)
	case m.Code != sdk.OK && m.Result.Refusal != nil:
		return reply, explained(m.Code).saying("%s", m.Result.Refusal.Reason)
	case m.Code != sdk.OK:
		return reply, answered(m.Code, "")
	}
	if err := json.Unmarshal(m.Result.Data, &reply); err != nil {
		return reply, fmt.Errorf("read the host's reply about accounts: %w", err)
	}
	if reply.Error == access.ReasonUnconfirmed {
		noteUnanswered(c.ctx)
	}
	if reply.Error != "" {
		return reply, explained(reply.Code).saying("%s", reply.Error)
	}
	if !request.Do.Reads() { // the change is made, so a lack of memory must not look like a refusal
		return reply, nil
	}
	return reply, c.account.work(c.ctx, replyFactor*len(m.Result.Data))
}

// standingOf returns the accounts, roles and rights of the caller.
func standingOf(c *call) (access.Caller, error) {
	who, err := c.identities()
	switch {
	case err != nil:
		return access.Caller{}, err
	case credentialIn(who) != "":
	case sdk.IsSuper(who):
		return access.Caller{Admin: true, Rights: access.AllRights()}, nil
	default:
		return access.Caller{}, nil
	}
	reply, err := askAccess(c, access.Request{Do: access.Self})
	if err != nil {
		return access.Caller{}, err
	}
	return *reply.Caller, nil
}

// listing describes the list of one kind of entries.
type listing[Entry any] struct {
	do      access.Action
	key     string // of the list in the answer
	entries func(*access.Reply) []Entry
	name    func(*Entry) string // by which the list is sorted
}

// get answers with the entry that the parameter name selects, or else with a page.
func (l listing[Entry]) get(c *call) (any, error) {
	if !c.query.Has("name") {
		return l.page(c, "")
	}
	name, err := c.query.required("name")
	if err != nil {
		return nil, err
	}
	reply, err := askAccess(c, access.Request{Do: l.do, Name: name})
	if err != nil {
		return nil, err
	}
	return l.entries(&reply)[0], nil
}

// page answers with the entries that follow the parameter after. With an owner it has only the tokens of that account.
func (l listing[Entry]) page(c *call, owner string) (any, error) {
	limit, err := c.query.number("limit", mostEntries, 1, mostEntries)
	if err != nil {
		return nil, err
	}
	reply, err := askAccess(c, access.Request{Do: l.do, Name: owner, After: c.query.Get("after")})
	if err != nil {
		return nil, err
	}
	entries := append([]Entry{}, l.entries(&reply)...)
	if len(entries) > int(limit) {
		entries, reply.Next = entries[:limit], l.name(&entries[limit-1])
	}
	page := map[string]any{l.key: entries}
	if reply.Next != "" {
		page["next"] = reply.Next
	}
	return page, nil
}

// removed is the answer to the removal of a user, a role or a space.
type removed struct {
	Name    string `json:"name"`
	Warning string `json:"warning,omitempty"`
}

// removing returns the handler that removes the entry which the parameter name selects.
func removing(do access.Action) answerFunc {
	return func(c *call) (any, error) {
		name, err := c.query.required("name")
		if err != nil {
			return nil, err
		}
		force, err := c.query.flag("force")
		if err != nil {
			return nil, err
		}
		reply, err := askAccess(c, access.Request{Do: do, Name: name, Force: force})
		return removed{name, reply.Warning}, err
	}
}

// asCreated gives the answer of a handler the status 201.
func asCreated(body any, err error) (any, error) { return created{body}, err }
