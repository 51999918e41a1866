package native

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

func TestYAMLWhoseVerdictDependsOnTheReaderIsRefused(t *testing.T) {
	yaml := func(cel string) Rule { return Rule{Format: "yaml", CEL: cel} }
	tls, small := yaml("new.tls != false"), yaml("int(new.n) <= 500")
	workflow := Rule{Format: "yaml", Schema: []byte(`{"required": ["on"], "additionalProperties": false,
		"properties": {"on": {}, "name": {"type": "string"}, "mode": {"type": "integer"}, "tls": {"type": "boolean"}}}`)}
	warns := Rule{Format: "yaml", Checks: []expression.Check{{CEL: "new.tls != false", Warn: true}}}
	checkVerdicts(t, []verdictTest{
		{tls, create("tls: off"), `/a: readers differ on line 1: off is false in YAML 1.1: write "off" or false; for some, must satisfy`},
		{tls, create("\uFEFFcountry: no\r\ndebug: off\r\ntls: off\r\nlog: on\r\n"), "line 3: off"},
		{tls, create("{country: no, tls: OFF, log: on}"), "line 1: OFF"},
		{tls, create("a: &a No\ntls: *a"), "line 1: No"},
		{tls, create("tls: n"), "line 1: n is false in Kubernetes"},
		{tls, create("tls: on\ncountry: no\nmode: 0644\ntime: 12:30"), ""},
		{tls, create("tls: 'off'"), ""},
		{tls, create("tls: !!str off"), ""},
		{Rule{CEL: tls.CEL}, create("tls: off"), "line 1"},
		{Rule{CEL: "new == 'off'"}, create("off"), ""},
		{Rule{Format: "yaml-documents", CEL: "new.all(d, d.tls != false)"}, create("tls: on\n---\ntls: off"), "line 3"},
		{warns, create("tls: off"), ""},

		{small, create("n: 0644"), "line 1: 0644 is 644 in YAML 1.2: write 420 or 644"},
		{small, create("n: 0444"), ""},
		{yaml("new.n > -500"), create("n: -0644"), "is -644"},
		{yaml("new.n <= 5000"), create("n: 1_000"), `1_000 is "1_000" in YAML 1.2: write 1000 or "1_000"`},
		{yaml("new.n <= 5000"), create("n: 1e3"), "write 1000.0 or"},
		{yaml("new.n <= 5000"), create("n: 1e-9"), "write 0.000000001 or"},
		{yaml("new.n <= 5000"), create("n: 1.0e-09"), ""},
		{yaml("new.n <= 5000"), create("n: 0o17"), "in YAML 1.1"},
		{yaml("new.ports.all(p, type(p) == string)"), create("ports:\n- 8080:80\n- 22:22"), "line 3: 22:22 is 1342"},

		{small, create("base: &b {n: 5000}\nn: 5\n<<: *b"), "line 3: << replaces the keys before it"},
		{small, create("<<: {n: 5}\n<<: {n: 5000}"), "line 2: <<"},
		{small, create("base: &b {n: 5000}\n<<: *b\nn: 5"), ""},
		{small, create("base: &b {n: 5}\n<<: [*b, {n: 5000}]"), ""},
		{small, create("n: 5000\nn: 5"), "line 2"},
		{small, create("n: 5\n---\nn: 5000"), "line 2"},

		{workflow, create("on: push\nmode: 0644"), ""},
		{workflow, create("on: push\nname: no"), "line 2: no is false"},
		{workflow, create("on: push\ntls: off"), "want boolean; readers differ on line 2"},
		{ratchet(workflow), set("on: push\nname: no", "on: fork\nname: no"), ""},
		{yaml("new.country == old.country"), set("country: no", "country: no\nn: 1"), ""},
	})
	if got := verdict(t, tls, create("tls: on"), sdk.WriteOp{Kind: sdk.OpCreate, Path: "/b", Data: []byte("tls: no")}); !strings.HasPrefix(got, "/b: ") {
		t.Errorf("the second operation: %q", got)
	}
}

func TestPropertiesWhoseVerdictDependsOnTheReaderAreRefused(t *testing.T) {
	pool := Rule{Format: "properties", CEL: "int(new['pool.size']) <= 50"}
	profile := func(name, size string) string {
		return "\n#---\nspring.config.activate.on-profile=" + name + "\npool.size=" + size
	}
	checkVerdicts(t, []verdictTest{
		{pool, create("pool.size=5000" + profile("laptop", "5")), "line 2: Spring Boot skips this part unless spring.config.activate.on-profile=laptop"},
		{pool, create(strings.NewReplacer("\n", "\r\n", "#---", "!--- ").Replace("pool.size=5000" + profile("laptop", "5"))), "line 2"},
		{pool, create("pool.size=5" + profile("prod", "5000") + profile("laptop", "5")), "line 2: with spring.config.activate.on-profile=prod"},
		{pool, create("pool.size=5" + profile("prod", "50") + profile("laptop", "1")), ""},
		{pool, create("name=shop" + profile("prod", "50")), "no such key"},
		{pool, create("name=shop" + profile("prod", "50") + profile("!prod", "1")), ""},
		{pool, create("pool.size=5000\n#---\npool.size=5"), ""},
		{pool, create("pool.size=5" + strings.Repeat(profile("a", "5"), 31)), ""},
		{pool, create("pool.size=5" + strings.Repeat(profile("a", "5"), 32)), "at most 32 parts"},
		{pool, create("pool.size=5000\n# ----\npool.size : 5"), `line 3: the key "pool.size" is repeated`},
		{pool, create("name=M\xfcller\nname=b\\\n  c\npool.size=5\npool.size=6"), ""},
	})
}

func TestReadersAreNotComparedBeforeTheDefaultsAreFilledIn(t *testing.T) {
	v, err := LoadWithDefaults(Rule{Format: "yaml", Schema: []byte(`{"properties": {"tls": {"type": "string"}, "n": {"default": 1}}}`)})
	if err == nil {
		err = v.Validate(t.Context(), sdk.Write{Ops: []sdk.WriteOp{create("tls: off\nn: 2")}, Filling: true})
	}
	if err != nil {
		t.Error(err)
	}
}

func TestUsualYAMLIsNotParsedAgain(t *testing.T) {
	usual := []byte("# turn it off\non: push\nlisten: 10.0.0.1:5432\ntls: \"off\"\nratio: 0.5\nmemory: 512Mi\nhosts: [a, b]\nok: true\n")
	if readers, err := (&document.Survey{Format: document.Format{Name: "yaml"}}).OtherReaders(usual); readers != nil || err != nil {
		t.Errorf("%d readers, %v", len(readers), err)
	}
}
