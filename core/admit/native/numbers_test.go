package native

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit/native/expression"
)

// Each expression is true. The data is parsed as JSON and as YAML.
func TestExpressionsRoundNoInteger(t *testing.T) {
	const odd, even = "9007199254740993", "9007199254740992" // equal as doubles
	const huge, next = "100000000000000000000000", "100000000000000000000001"
	for _, test := range []struct{ old, new, cel string }{
		{even, odd, "new.n > old.n && new.n != 9007199254740992.0 && 9007199254740992.0 < new.n"},
		{even + ".0", odd, "new.n > old.n && new != old && [new.n] != [old.n] && !(new.n in [old.n]) && new.?n != old.?n"},
		{even, odd + ".0", "new.n > old.n && new.n == " + odd},
		{"1", even + ".0", "!(new.n in [" + odd + "])"},
		{"1", "9223372036854775808", "new.n > 9223372036854775807 && 9223372036854775807 < new.n && new.n - 1 == 9223372036854775807"},
		{"1", "-9223372036854775809", "new.n < -9223372036854775808 && -new.n == 9223372036854775809u"},
		{"1", "18446744073709551615", "new.n in [18446744073709551615u] && uint(new.n) == 18446744073709551615u && new.n % 10 == 5"},
		{huge, next, "new.n > old.n && new.n == old.n + 1 && new.n - old.n == 1 && new.n / 10 == old.n / 10 && new != old"},
		{huge, next, "string(new.n) == '" + next + "' && double(new.n) != double(old.n) && new.n + 0.0 != old.n"},
		{huge, next, "[old.n, new.n].max() == new.n && ![new.n, old.n].isSorted() && [1, old.n].sum() == new.n"},
		{huge, next, "sets.contains([old.n, new.n], [new.n]) && !sets.intersects([old.n], [new.n])"},
		{even, odd, "[new.n, 0.0].sum() > old.n"},
		{huge, huge, "new == old && new.n in [old.n] && new.n != 'a'"},

		// Earlier releases have made a double of such a number, and their rules keep working.
		{huge, next, "new.n > 0 && new.n < 1e30 && new.n * 1.5 > old.n && 0.5 + new.n > 1.0 && type(new.n) == double"},
		{huge, next, "(new.n - old.n) / 2.0 == 0.5 && old.n / (new.n + new.n) > 0.4 && new.n / 1e22 < 11"},
		{"1", "1.0e+23", "new.n == 1e23 && new.n + 1.0 > 1"},
		{"1", huge, "new.n <= 1e23 && new.n == 1e23 && new.n in [1e23] && !(1e23 < new.n) && new.n - 1e23 == 0.0 && new.n + 1 > 1e23"},
		{"1", huge + "0000000", "!(new.n < 1e30) && new.n - 1 < 1e30 && -new.n == -1e30 && new.n < double('Infinity')"},
		{"1", huge, "'%f %e'.format([new.n, new.n]) == '%f %e'.format([1e23, 1e23]) && '%s'.format([[new.n]]) == '%s'.format([[1e23]])"},
		{"1", next, "'%s'.format([new.n]) == '" + next + "'"},
		{"1", odd, "double(new.n) / 1e9 > 9e6 && new.n + 1 > new.n"},
	} {
		for _, form := range []string{`{"n": N}`, "n: N"} {
			data := func(number string) string { return strings.Replace(form, "N", number, 1) }
			if reason := verdict(t, Rule{CEL: test.cel}, set(data(test.old), data(test.new))); reason != "" {
				t.Errorf("%s after %s: %s", data(test.new), test.old, reason)
			}
		}
	}
}

func TestLargeIntegersInSchemasAndMessages(t *testing.T) {
	const growing = `{"type": "number", "x-kubernetes-validations": [{"rule": "self > oldSelf && self * 2.0 > 1.0"}]}`
	const set64 = `{"type": "array", "x-kubernetes-list-type": "set", "x-kubernetes-validations": [{"rule": "self == oldSelf"}]}`
	for _, test := range []struct {
		rule           Rule
		old, new, want string
	}{
		{Rule{Schema: []byte(growing), Strict: true}, "9007199254740992", "9007199254740993", ""},
		{Rule{Schema: []byte(set64), Strict: true}, "[18446744073709551616]", "[18446744073709551617]", "self == oldSelf"},
		{Rule{Schema: []byte(`{"items": {"maximum": 100000000000000000000000}}`)}, "", "- 100_000_000_000_000_000_000_001", "maximum"},
		{Rule{Schema: []byte(`{"items": {"const": 100000000000000000000001}}`)}, "", "- 100000000000000000000001", ""},
		{Rule{Checks: []expression.Check{{CEL: "new == 1", Message: "{{ new }} {{ [new] }}"}}}, "", "18446744073709551617", "18446744073709551617 [18446744073709551617]"},
		{Rule{CEL: "int(new) > 0"}, "", "18446744073709551617", "out of the range"},
		{Rule{CEL: "new * new > 0"}, "", strings.Repeat("9", 400), "too large"},
	} {
		reason := verdict(t, test.rule, set(test.old, test.new))
		if !strings.Contains(reason, test.want) || (reason == "") != (test.want == "") {
			t.Errorf("%.40s under %s%s: %q, want %q", test.new, test.rule.Schema, test.rule.CEL, reason, test.want)
		}
	}
}
