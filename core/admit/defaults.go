package admit

import (
	"bytes"
	"context"
	"slices"

	"github.com/grove-coordination/grove/core/admit/native"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// filling is the data that a validator gives an operation.
type filling struct {
	op   int // of call.write
	data []byte
}

// Fill implements sdk.WriteListener.
func (c *call) Fill(op int, data []byte) { c.fills = append(c.fills, filling{c.first + op, data}) }

// fill lets a rule fill in its defaults. A write that bypasses the rule stays as it is.
func (j *judgement) fill(ctx context.Context, rule *active) (rejection *sdk.Rejection, early bool) {
	if rule.passes(j.who) {
		return nil, false
	}
	return j.ask(ctx, rule, true)
}

// auditFilled lets a rule in mode audit judge the write with its own defaults, which nobody else sees.
func (j *judgement) auditFilled(ctx context.Context, rule *active) (early bool) {
	op, results := j.op, len(j.results)
	if _, early = j.fill(ctx, rule); !early && len(j.results) == results { // otherwise it would have refused already
		_, early = j.ask(ctx, rule, false)
	}
	j.op = op
	return early
}

// applyFills replaces the write of the judgement by a copy that has the validator's data. It returns errEarly or a
// *sdk.Rejection if it cannot.
func (c *call) applyFills() error {
	filled := *c.op
	filled.Ops = slices.Clone(filled.Ops)
	var changed []int // the places
	for _, f := range c.fills {
		switch op := part(&filled, c.at[f.op]); {
		case bytes.Equal(op.Data, f.data):
		case !storesData(op) || len(f.data) == 0:
			return c.refusalAt(c.at[f.op], "the rule can fill in only a create or a set, and cannot empty it")
		default:
			op.Data, changed = f.data, append(changed, c.at[f.op])
		}
	}
	if len(changed) == 0 {
		return nil
	}
	slices.Sort(changed)
	if filled.Size()-c.sent.Size() > native.MaxGrowth {
		return c.refusalAt(changed[0], native.TooMuchGrowth)
	}
	if err := c.checkAuthorWrites(&filled, slices.Compact(changed)); err != nil {
		return err
	}
	c.op = &filled
	return nil
}

// checkAuthorWrites refuses data that the rule's author could not write itself. Otherwise the right to install a rule would
// include the right to write every node that others write.
func (c *call) checkAuthorWrites(filled *sdk.Op, places []int) (err error) {
	author := &c.rule.author
	if sdk.IsSuper(author.Who) {
		return nil
	}
	t := targets{nodes: c.door.nodes, who: c.who, pending: c.pending}
	t.eachACL(filled, places, func(i int, acl []sdk.ACL) {
		var byRoles, anyACL bool
		path := tree.TargetOf(part(filled, places[i]))
		c.door.roles.ViewAccounts(func(t *accounts.Table) { byRoles, anyACL = author.Fills(t, path) })
		acl = effectiveACL(c.door.roles, acl, path)
		if err == nil && !anyACL && (!byRoles || !tree.Permits(acl, author.Who, sdk.PermWrite)) {
			err = c.refusalAt(places[i], "the rule cannot fill in defaults, because its author may not write the node: install it with a login that may")
		}
	})
	if t.early {
		return errEarly
	}
	return err
}

// refusalAt returns the server's refusal of the operation at a place of the client's write.
func (c *call) refusalAt(place int, why string) error {
	rejection := refusal("%s: %s", excerpt(part(c.op, place).Path), why)
	rejection.Op, _ = slices.BinarySearch(c.at, place)
	return rejection
}
