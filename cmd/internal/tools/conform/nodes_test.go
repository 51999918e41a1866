package conform

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestOnlyWhatAClientCausesIsEvidence(t *testing.T) {
	created := sdk.Message{Kind: sdk.OpCreate}
	refused := sdk.Message{Kind: sdk.OpCreate, Code: sdk.CodeNoNode}
	read := sdk.Message{Kind: sdk.OpGetData, Result: sdk.Result{Data: []byte("green")}}
	for name, test := range map[string]struct {
		atStart, forClient sdk.Message
		want               string
	}{
		"a lock":            {created, created, "<nil>"},
		"only a parent":     {created, refused, "neither read nor written"},
		"data at the start": {read, refused, "only before its first client"},
	} {
		run := &trial{subject: Subject{Client: []string{"client"}}, witness: new(witness)}
		seen := &run.witness.findings
		seen.noteReply(&test.atStart)
		seen.began.Store(true)
		seen.noteReply(&test.forClient)
		if got := fmt.Sprint(nodes(t.Context(), run)); !strings.Contains(got, test.want) {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
