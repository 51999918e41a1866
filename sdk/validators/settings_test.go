package validators

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestSettingsAreRefusedWithTheCause(t *testing.T) {
	for _, test := range []struct {
		build func([]byte) (Validator, error)
		bad   map[string]string
	}{
		{Immutable, map[string]string{"": "is not the word", "# deletable": "is not the word", "deletable\ndeletable": "is not the word", "Deletable": "is not the word"}},
		{Monotonic, map[string]string{"": "is not the word", "# strictly": "is not the word", "strictly\nstrictly": "is not the word", "strict": "is not the word"}},
		{Naming, map[string]string{"": "a pattern is needed", "# names\n": "a pattern is needed", "[a-": "error parsing regexp", "[a-z]+\n[0-9]+\n": "two patterns, [a-z]+ and [0-9]+"}},
		{Owner, map[string]string{"x": "takes no settings"}},
		{References, map[string]string{"": "two folders are needed", "/a": "two folders", "/a b": "two folders", "/a /a": "two folders", "/a /b /c": "two folders"}},
		{Size, map[string]string{"": "no limits", "# none": "no limits", "/a": "line 1: 1 words", "/a 1\n/b -1": `line 2: "-1" is no number`,
			"/a 99999999999": "is no number", "/a 1 x": `"x" is no number of children`, "/a 1 2 3": "4 words", "a 1": "line 1: pattern"}},
	} {
		for settings, want := range test.bad {
			if _, err := test.build([]byte(settings)); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v, want %q", settings, err, want)
			}
		}
	}
}

func TestSettingsWithCommentsAndCarriageReturnsTakeEffect(t *testing.T) {
	five := &sdk.Node{Present: true, Data: []byte("5")}
	for _, test := range []struct {
		build            func([]byte) (Validator, error)
		settings, reads  string
		accepts, refuses sdk.WriteOp
	}{
		{Immutable, "# the only word\r\ndeletable\r\n", "none", sdk.WriteOp{Kind: sdk.OpDelete}, sdk.WriteOp{Kind: sdk.OpSetData}},
		{Monotonic, "# the only word\r\nstrictly\r\n", "old",
			sdk.WriteOp{Kind: sdk.OpSetData, Data: []byte("6"), Old: five}, sdk.WriteOp{Kind: sdk.OpSetData, Data: []byte("5"), Old: five}},
		{Naming, "# services\r\n\r\n[a-z]+\r\n", "none", sdk.WriteOp{Kind: sdk.OpCreate, Path: "/web"}, sdk.WriteOp{Kind: sdk.OpCreate, Path: "/web1"}},
		{Size, "/a 1\r\n", "none", sdk.WriteOp{Path: "/a", Data: []byte("1")}, sdk.WriteOp{Path: "/a", Data: []byte("12")}},
		{Size, "/a 1 5\r\n", "tree", sdk.WriteOp{Path: "/a", Data: []byte("1")}, sdk.WriteOp{Path: "/a", Data: []byte("12")}},
	} {
		v, err := test.build([]byte(test.settings))
		if err != nil || v.Reads != test.reads {
			t.Fatalf("%q: reads %q, %v", test.settings, v.Reads, err)
		}
		if err := v.Judge(&sdk.Write{Ops: []sdk.WriteOp{test.accepts}}); err != nil {
			t.Errorf("%q: %v", test.settings, err)
		}
		if v.Judge(&sdk.Write{Ops: []sdk.WriteOp{test.refuses}}) == nil {
			t.Errorf("%q: %+v is accepted", test.settings, test.refuses)
		}
	}
}
