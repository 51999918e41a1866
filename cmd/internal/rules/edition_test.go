package rules

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// keyRoot is a server that has etcd's keys at a path.
type keyRoot string

func (root keyRoot) Do(_ context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Path != string(root) {
		return sdk.Result{}, sdk.CodeNoNode
	}
	return sdk.Result{Attributes: &sdk.Attributes{Revision: 1}}, nil
}

func TestTheWarningNamesOnlyTheVerdictsThatChange(t *testing.T) {
	for keys, want := range map[string]string{
		`"schema": {}`:                                                  "empty",
		`"schema": {}, "paths": ["/shop/**"]`:                           "",
		`"schema": {}, "paths": ["/my/keys/a/*"]`:                       "empty",
		`"schema": {}, "kinds": ["delete"]`:                             "",
		`"cel": "new.n > 0"`:                                            "empty",
		`"cel": "new != null"`:                                          "empty directories",
		`"cel": "has(new.n)", "paths": ["/shop"]`:                       "object",
		`"cel": "name == 'prod'"`:                                       "directories",
		`"cel": "false", "kinds": ["acl"]`:                              "",
		`"cel": "false", "kinds": ["set"]`:                              "treats",
		`"builtin": "immutable"`:                                        "directories",
		`"builtin": "size", "settings": "/** 9"`:                        "",
		`"builtin": "size", "settings": "/** 9 9"`:                      "counts",
		`"module": "digest"`:                                            "",
		`"cel": "before.has('/etcd/a') && new > 0", "paths": ["/shop"]`: "counts",
	} {
		r := admit.Rule{Paths: []string{"/etcd/**"}}
		if err := json.Unmarshal([]byte("{"+keys+"}"), &r); err != nil {
			t.Fatal(err)
		}
		v := Vetting{AllowWeak: true}
		v.Check(&r)
		v.WarnOfEdition(t.Context(), keyRoot("/my/keys"))
		got := strings.Join(v.Warnings, "")
		wrong := strings.Contains(got, "--edition 1") != (want != "")
		for word := range strings.FieldsSeq("empty directories object treats counts") {
			wrong = wrong || strings.Contains(got, word) != strings.Contains(want, word)
		}
		if wrong {
			t.Errorf("%s: %q, want the words %q", keys, got, want)
		}
	}
}
