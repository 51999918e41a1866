package schema

import "testing"

func TestTheFormatRegexDoesNotWriteOutCounts(t *testing.T) {
	s, err := Compile([]byte(`{"format": "regex", "pattern": "(?=.)"}`))
	if err != nil {
		t.Fatal(err)
	}
	for value, valid := range map[string]bool{
		`a{80000000}`: true, `(ab){2000,}?`: true, `(a{100}){100}`: true, `(a)\1`: true, `a{3000,2000}`: false, `a{2000}(`: false,
	} {
		var why string
		allocations := testing.AllocsPerRun(1, func() { why = s.Check(value) })
		if (why == "") != valid || allocations > 5000 {
			t.Errorf("%s: %q after %v allocations", value, why, allocations)
		}
	}
}
