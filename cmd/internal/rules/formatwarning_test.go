package rules

import (
	"context"
	"path"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// storedValues is a server whose nodes /app/0, /app/1 and so on have these values.
type storedValues []string

func (values storedValues) Do(_ context.Context, op sdk.Op) (result sdk.Result, err error) {
	if op.Path == "/app" {
		for i := range values {
			result.Children = append(result.Children, strconv.Itoa(i))
			result.Stat.NumChildren++
		}
		return result, nil
	}
	i, err := strconv.Atoi(path.Base(op.Path))
	return sdk.Result{Data: []byte(values[i])}, err
}

func TestTheWarningSuggestsTheFormatOfTheStoredValues(t *testing.T) {
	for stored, want := range map[string]string{
		`{"a": 1}|404: Not Found||7`:   "2 of 3 sampled values look like json:",
		"a: 1\r\nb: x=y\r\n":           "like yaml:",
		"a: 1\n---\na: 2":              "like yaml-documents:",
		"[pool]\nsize=1":               "like toml:",
		"size=1|url = jdbc:h2":         "2 of 2 sampled values look like properties:",
		"text|\x08\xff|{a: 1}":         "Name the format",
		strings.Repeat("1|", 500):      "20 of 20 ",
		strings.Repeat("|", 999) + "1": "Name the format", // the only value is beyond the limit of requests
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &admit.Rule{Paths: []string{"/app/**", "/app/*"}, CEL: "new.a > 0"}
			got := FormatWarnings(t.Context(), storedValues(strings.Split(stored, "|")), r)[0]
			if !strings.Contains(got, want) {
				t.Errorf("%.40q: got %q, want %q", stored, got, want)
			}
		})
	}
}

func TestNoFormatWarningIfTheRuleHasAFormatOrNeedsNone(t *testing.T) {
	for _, r := range []admit.Rule{{CEL: "new > 0", Format: "yaml"}, {CEL: "newText != 'new'"}, {Builtin: "typed"}, {Module: "digest"}} {
		if got := FormatWarnings(t.Context(), storedValues{}, &r)[0]; got != "" {
			t.Errorf("%+v: %s", r, got)
		}
	}
}
