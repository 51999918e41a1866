package natsmirror

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func TestSubscribeNamesABadArgument(t *testing.T) {
	onGap, shop := func() error { return nil }, []string{"/shop"}
	for _, c := range []struct {
		want, name string
		paths      []string
		options    Options
	}{
		{"OnGap", "printer", shop, Options{}},
		{"the name", "shop.printer", shop, Options{OnGap: onGap}},
		{"the paths", "printer", nil, Options{OnGap: onGap}},
		{"the paths", "printer", []string{"grove.*.shop.>"}, Options{OnGap: onGap}},
		{"takes a slice", "printer", shop, Options{OnGap: onGap, Batch: 10}},
	} {
		err := Subscribe(t.Context(), nil, c.name, c.paths, c.options, func(StreamChange) error { return nil })
		if !errors.Is(err, sdk.CodeBadArguments) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want an error about %s", err, c.want)
		}
	}
}

func TestAGapKeepsItsPlaceInABatch(t *testing.T) {
	var calls []string
	s := &subscription{Options: Options{Batch: 2}, confirmed: time.Now().Add(time.Hour)}
	s.OnGap = func() error {
		calls = append(calls, "gap")
		return nil
	}
	s.handle = func(changes []StreamChange) error {
		call := ""
		for _, c := range changes {
			call += fmt.Sprintf("(%v %s)", c.Kind, c.Path)
		}
		calls = append(calls, call)
		return nil
	}
	for _, text := range []string{"created /a", "acl /a", "changed /a", "gap", "gap", "deleted /a", "created /b", "gap"} {
		kind, path, _ := strings.Cut(text, " ")
		s.unhandled = append(s.unhandled, item{Kind: kind, Path: path})
	}
	synctest.Test(t, func(t *testing.T) {
		if err := s.deliver(t.Context()); err != nil {
			t.Error(err)
		}
	})
	want := []string{"(created /a)(acl /a)", "(changed /a)", "gap", "gap", "(deleted /a)(created /b)", "gap"}
	if !slices.Equal(calls, want) {
		t.Errorf("got %q, want %q", calls, want)
	}
}
