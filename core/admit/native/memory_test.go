package native

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// letters is the pattern for which package regexp keeps 5 MB.
const letters = `^[\p{L}\p{N} ]{1,255}$`

// joined returns count texts with a separator. In the format, %[1]d is the index.
func joined(count int, separator, format string) string {
	texts := make([]string, count)
	for i := range texts {
		texts[i] = strings.ReplaceAll(format, "%[1]d", fmt.Sprint(i))
	}
	return strings.Join(texts, separator)
}

func checksOf(count int, text, message string) (checks []expression.Check) {
	for range count {
		checks = append(checks, expression.Check{CEL: text, Message: message})
	}
	return checks
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestTheEstimateOfARuleCoversItsHeap(t *testing.T) {
	quoted, _ := json.Marshal(letters)
	matches := "new.a.matches(r'" + letters + "')"
	validation, _ := json.Marshal("self.a.matches(r'" + letters + "') || self.b == %[1]d")
	object := func(count int, part string) []byte {
		return []byte(`{"properties": {` + joined(count, ",", `"p%[1]d": `+part) + `}}`)
	}
	for name, rule := range map[string]Rule{
		"pattern":           {Schema: object(130, `{"pattern": `+string(quoted)+`}`)},
		"patternProperties": {Schema: object(130, `{"patternProperties": {`+string(quoted)+`: true}}`)},
		"classes":           {Schema: object(10, `{"pattern": "`+strings.Repeat(`\\pL`, 100)+`"}`)},
		"lookahead":         {Schema: object(100, `{"pattern": "^(?!%[1]d)\\pL{1,255}$"}`)},
		"enum":              {Schema: []byte(`{"enum": [` + joined(20_000, ",", "%[1]d") + `]}`)},
		"types":             {Schema: object(1000, `{"type": "string"}`)},
		"unevaluated":       {Schema: []byte(`{"unevaluatedProperties": false, "allOf": [` + string(object(1000, `{"type": "string"}`)) + `]}`)},
		"validations":       {Schema: object(100, `{"x-kubernetes-validations": [{"rule": `+string(validation)+`}]}`), Strict: true},
		"matches":           {CEL: joined(20, " && ", matches)},
		"global matches":    {CEL: joined(30, " && ", "matches(newText, r'"+letters+"')")},
		"messages":          {Checks: checksOf(20, "new.a", "{{ "+matches+" }}")},
		"short checks":      {Checks: checksOf(64, "new.a", "")},
		"long checks":       {Checks: checksOf(4, joined(30, " || ", "new.a.b + 1 == %[1]d"), "")},
		"loops":             {Checks: checksOf(4, joined(15, " || ", "new.all(a, a in [a, %[1]d])"), "")},
		"typed":             {Builtin: "typed", Settings: []byte(joined(100, "\n", "/a/%[1]d match "+strings.ReplaceAll(letters, " ", "")))},
		"many types":        {Builtin: "typed", Settings: []byte(joined(5000, "\n", "/a/*/b*/%[1]d int"))},
		"naming":            {Builtin: "naming", Settings: []byte(strings.Repeat(`\pL{1,5}`, 90))},
		"json-schema":       {Builtin: "json-schema", Settings: object(130, `{"pattern": `+string(quoted)+`}`)},
	} {
		if _, err := Load(rule); err != nil { // also fills the caches of the libraries
			t.Fatalf("%s: %v", name, err)
		}
		before := liveHeap()
		kept, _ := Load(rule)
		_ = kept.Validate(t.Context(), sdk.Write{Ops: []sdk.WriteOp{create(`{"p1": 1}`)}}) // a refusal can build more
		used, estimate := liveHeap()-before, Memory(rule)
		runtime.KeepAlive(kept)
		t.Logf("%s: %d KiB, estimate %d KiB", name, used>>10, estimate>>10)
		if used > estimate || estimate > 8*used || used > 12<<20 {
			t.Errorf("%s: the rule keeps %d KiB, and the estimate is %d KiB", name, used>>10, estimate>>10)
		}
	}
}

func TestANewRuleHasALimitOfMemory(t *testing.T) {
	classes := strings.Repeat(`\pL`, 300)
	for reason, rule := range map[string]Rule{
		"character classes": {Schema: []byte(`{"pattern": "` + strings.Repeat(`\\pL`, 100_000) + `"}`)},
		"64 MiB":            {Builtin: "typed", Settings: []byte(joined(1000, "\n", "/%[1]d match "+classes))},
		"of memory":         {Checks: checksOf(64, "newText.matches(r'"+classes+"')", "")},
	} {
		if err := CheckNew(rule); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("the error lacks %q: %v", reason, err)
		}
	}
}
