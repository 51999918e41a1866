package admit_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// declaring is a world whose modules can have declarations. They refuse every write, and name what they see as the reason.
type declaring struct {
	*world
	declared map[string]*sdk.Declaration // by module
	compiled chan struct{}               // a module loads when it is closed
}

func newDeclaring(t *testing.T) *declaring {
	w := &declaring{world: newWorld(), compiled: make(chan struct{}), declared: map[string]*sdk.Declaration{
		"prices": {Name: "prices", Version: "1.0.0", Reads: "old", Kinds: []string{"create", "set"}},
		"object": {Name: "object", Version: "1.0.0", Reads: "none",
			SettingsSchema: `{"required": ["most"], "properties": {"most": {"enum": [1, "\u001b[2J\u202e"]}}}`},
		"lines":   {Name: "lines", Version: "1.0.0", Reads: "none", SettingsSchema: `{"type": "string", "pattern": "^[0-9]*$"}`},
		"fetches": {Name: "fetches", Version: "1.0.0", Reads: "none", SettingsSchema: `{"$ref": "file:///settings.json"}`},
		"swells":  {Name: "swells", Version: "1.0.0", Reads: "none", SettingsSchema: `{"allOf": [` + strings.Repeat("{},", 20_000) + `{}]}`},
		"repeats": {Name: "repeats", Version: "1.0.0", Reads: "none", SettingsSchema: `{"pattern": "` + strings.Repeat("a{1000}", 300) + `"}`},
	}}
	close(w.compiled)
	w.door = admit.New(admit.Config{Engine: w, Nodes: w, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(w.door.Close)
	return w
}

func (w *declaring) Load(_ context.Context, m sdk.Module) (sdk.Validator, error) {
	<-w.compiled
	return witness{w.declared[string(m.Code)]}, nil
}

// seen returns what the module sees of a write besides the write itself, or "nothing" if it is not asked.
func (w *declaring) seen(op *sdk.Op) string {
	if _, refusal := w.judge(op); refusal != nil {
		return refusal.Reason
	}
	return "nothing"
}

type witness struct{ declared *sdk.Declaration }

func (witness) Name() string                    { return "witness" }
func (v witness) Declaration() *sdk.Declaration { return v.declared }

func (witness) Validate(_ context.Context, write sdk.Write) error {
	switch {
	case write.Tree != nil:
		return &sdk.Rejection{Reason: "tree"}
	case write.Ops[0].Old != nil:
		return &sdk.Rejection{Reason: "old"}
	}
	return &sdk.Rejection{Reason: "none"}
}

func TestAModuleGetsWhatItDeclares(t *testing.T) {
	for _, test := range []struct{ module, keys, ofSet, ofDelete string }{
		{"prices", ``, "old", "nothing"},
		{"prices", `,"reads":"tree","kinds":["create","set","delete"]`, "tree", "nothing"},
		{"undeclared", ``, "tree", "tree"},
		{"undeclared", `,"reads":"none"`, "none", "none"},
	} {
		w := newDeclaring(t)
		if refusal := w.install("r", rule(w.stage(test.module), test.keys)); refusal != nil {
			t.Fatal(refusal)
		}
		ofSet, ofDelete := w.seen(set("/config/a", "1")), w.seen(&sdk.Op{Kind: sdk.OpDelete, Path: "/config/a"})
		if ofSet != test.ofSet || ofDelete != test.ofDelete {
			t.Errorf("%+v: it sees %s of a set, and %s of a delete", test, ofSet, ofDelete)
		}
	}
}

func TestARuleThatDoesNotFitTheDeclarationIsRefused(t *testing.T) {
	for _, test := range []struct{ module, keys, reason string }{
		{"prices", `,"reads":"none"`, "reads: the module prices 1.0.0 needs old, and the rule has none"},
		{"prices", `,"kinds":["create"]`, "kinds: the module prices 1.0.0 checks create, set, and the rule has only create"},
		{"prices", `,"reads":"none","mode":"off"`, ""},
		{"object", ``, "the module needs settings"},
		{"object", `,"settings":"most 1"`, "the module needs JSON"},
		{"object", `,"settings":{"most":2}`, "do not fit the module's schema"},
		{"object", `,"settings":{"most":1}`, ""},
		{"object", `,"settings":"{\"most\":1}"`, ""},
		{"lines", ``, ""},
		{"lines", `,"settings":42`, ""},
		{"lines", `,"settings":"many"`, "do not fit the module's schema"},
		{"fetches", ``, "a schema can only refer to itself"},
		{"swells", ``, "more than 8 MiB of memory"},
		{"repeats", ``, "with their repeats written out"},
	} {
		w := newDeclaring(t)
		refusal := w.install("r", rule(w.stage(test.module), test.keys))
		switch {
		case (refusal == nil) != (test.reason == ""):
			t.Errorf("%+v: %v", test, refusal)
		case refusal != nil && (!strings.Contains(refusal.Reason, test.reason) || strings.ContainsAny(refusal.Reason, "\x1b\u202e")):
			t.Errorf("%+v: %q", test, refusal.Reason)
		}
	}
}

// A member of the last release stores any rule, and a member that starts must compile the module first.
func TestAStoredRuleFollowsTheDeclarationFromItsFirstWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newDeclaring(t)
		w.compiled = make(chan struct{})
		w.rules["r"] = []byte(rule(w.stage("prices"), `,"reads":"none"`))
		w.update()
		ofSet, ofDelete := make(chan string, 1), make(chan string, 1)
		go func() { ofSet <- w.seen(set("/config/a", "1")) }()
		go func() { ofDelete <- w.seen(&sdk.Op{Kind: sdk.OpDelete, Path: "/config/a"}) }()
		synctest.Wait()
		close(w.compiled)
		if got := <-ofSet + " " + <-ofDelete; got != "old nothing" {
			t.Errorf("the module sees: %s", got)
		}
	})
}
