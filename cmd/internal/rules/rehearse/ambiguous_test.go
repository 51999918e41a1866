package rehearse

import (
	"testing"

	"github.com/grove-coordination/grove/core/admit"
)

func TestAScanWarnsOfAmbiguousYAML(t *testing.T) {
	for _, test := range []struct {
		rule admit.Rule
		want Count
	}{
		{admit.Rule{CEL: "new.tls != false"}, Count{Judged: 1, Warned: 1}},
		{admit.Rule{Schema: []byte(`{"type": "object"}`), Format: "yaml"}, Count{Judged: 1, Warned: 1}},
		{admit.Rule{CEL: "old != null || new.tls == true"}, Count{Judged: 1, Warned: 1, Undecided: 1}},
		{admit.Rule{CEL: "new.tls == true"}, Count{Judged: 1, Refused: 1}},
		{admit.Rule{CEL: "has(new.tls)", Format: "properties"}, Count{Judged: 1}},
		{admit.Rule{CEL: "size(newText) < 99"}, Count{Judged: 1}},
	} {
		if got := scanChangedNode(t, test.rule, "tls: off"); got != test.want {
			t.Errorf("%s%s: %+v", test.rule.CEL, test.rule.Schema, got)
		}
	}
}
