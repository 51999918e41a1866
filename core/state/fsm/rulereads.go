package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Level7Reads is the key with which a rule reads other nodes and its parameters as it does below feature level 8.
const Level7Reads = "level7_reads"

// keepRuleReads adds that key to the stored rules that need it, so that the raise changes no verdict. The authors stay.
func (m *Machine) keepRuleReads() {
	if m.Migration.Follows() { // the ensemble gives out the zxids
		return
	}
	at, effects := m.nextStamp(), m.effects[:0]
	for _, name := range m.Tree.Children(RulesRoot) {
		op := sdk.Op{Kind: sdk.OpSetData, Path: sdk.JoinPath(RulesRoot, name), Version: sdk.AnyVersion}
		old, _, _, _ := m.Tree.Get(op.Path)
		op.Data = withLevel7Reads(old, true)
		if len(op.Data) != len(old) {
			_, _, effects = m.Tree.Write(at, superuser, &op, effects)
		}
	}
	if len(effects) > 0 {
		m.publishNext(effects, nil)
		m.newRules(nil)
	}
}

// withLevel7Reads adds the key to a rule that has parameters, or that has a format and may call data(). With past, it does
// the same for the rule that a rollback restores. It keeps all other bytes, because a module gets its settings as they are.
func withLevel7Reads(data []byte, past bool) []byte {
	var rule struct {
		Params, Format, CEL string
		Checks              []struct{ CEL, Message string }
		Before              json.RawMessage
	}
	if json.Unmarshal(data, &rule) != nil {
		return data
	}
	if past && rule.Before != nil {
		data = bytes.Replace(data, rule.Before, withLevel7Reads(rule.Before, false), 1)
	}
	if rule.Params == "" && (rule.Format == "" || !strings.Contains(fmt.Sprint(rule.CEL, rule.Checks), "data")) {
		return data
	}
	return bytes.Replace(data, []byte("{"), []byte(`{"`+Level7Reads+`":true,`), 1)
}
