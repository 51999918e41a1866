package schema

import (
	"fmt"
	"strings"
	"testing"
)

func TestUniqueItems(t *testing.T) {
	s, err := Compile([]byte(`{"uniqueItems": true}`))
	if err != nil {
		t.Fatal(err)
	}
	for document, unique := range map[string]bool{
		`[1, 1.0]`: false, `[{"a": 1, "b": [2]}, {"b": [2e0], "a": 1}]`: false, `[null, null]`: false, `7`: true,
		`[1, -1, "1", [1], true, "true", null, "null", [], {}, [[], []], [[[]]], ["a", "b"], ["ab"], {"a": "b"}]`: true,
	} {
		if value, _ := ParseJSON([]byte(document)); (s.Check(value) == "") != unique {
			t.Errorf("%s: %q", document, s.Check(value))
		}
	}
	// These lists differ only in their signs, which the library's hash leaves out.
	allocations := func(n int) float64 {
		var lists []string
		for i := range n {
			lists = append(lists, "["+strings.NewReplacer("0", "-1,", "1", "1,").Replace(fmt.Sprintf("%010b", i))+"0]")
		}
		value, _ := ParseJSON([]byte("[" + strings.Join(lists, ",") + "]"))
		return testing.AllocsPerRun(1, func() { s.Check(value) })
	}
	if few, many := allocations(100), allocations(400); many > 6*few {
		t.Errorf("100 items take %v allocations, and 400 take %v", few, many)
	}
}

func TestALongEnumCostsNoMoreThanAShortOne(t *testing.T) {
	allocations := func(n int) float64 {
		entries := make([]string, n)
		for i := range entries {
			entries[i] = fmt.Sprint(n - i)
		}
		s, err := Compile([]byte(`{"items": {"enum": [` + strings.Join(entries, ",") + `]}}`))
		if err != nil {
			t.Fatal(err)
		}
		if bad, _ := ParseJSON([]byte(`[1.0, "1"]`)); !strings.HasPrefix(s.Check(bad), "/1 value must be one of") {
			t.Errorf("the reason is %.100q", s.Check(bad))
		}
		good, _ := ParseJSON([]byte("[1, 1, 1, 1]"))
		return testing.AllocsPerRun(10, func() { s.Check(good) })
	}
	if short, long := allocations(20), allocations(2000); long > 3*short {
		t.Errorf("20 entries take %v allocations, and 2000 take %v", short, long)
	}
}
