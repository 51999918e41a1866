package admit

import (
	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// Unknown names the facts that a scan lacks about a past write. An expression accepts the write if it depends on one.
type Unknown = expression.Unknown

// Unknown tells the expressions what is unknown about the write.
func (c *call) Unknown() Unknown {
	if c.door.cfg.Unknown == nil {
		return Unknown{}
	}
	return *c.door.cfg.Unknown
}

// UpdateWithSpaces is Update for a cluster that has spaces. The map has their names by their paths.
func (d *Door) UpdateWithSpaces(version int64, rules map[string][]byte, spaces map[string]string) {
	nodes := make(map[string]ruleNode)
	for name, data := range rules {
		nodes[name] = ruleNode{data: data, zxid: version}
	}
	d.update(newRuleset(version, spaces), nodes, func(string) fsm.Author {
		return fsm.Author{Who: []sdk.Identity{sdk.Super}, Author: accounts.Author{Operator: true}}
	})
}
