package natsmirror

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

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

// A message is written as its kind, path and further headers.
func TestAGapKeepsItsPlaceInABatch(t *testing.T) {
	var calls []string
	s := &subscription{name: "printer"}
	s.setPaths([]string{"/shop"})
	s.OnGap = func() error { calls = append(calls, "gap"); return nil }
	s.handle = func(changes []StreamChange) error {
		call := ""
		for _, c := range changes {
			call += fmt.Sprintf("(%v %s)", c.Kind, c.Path)
		}
		calls = append(calls, call)
		return nil
	}
	var messages []*nats.Msg
	for _, text := range []string{
		"created /shop/a%20b", "created /shopping", "gap - Grove-Gap-Consumers=other", "acl /shop",
		"gap - Grove-Gap-Consumers=printer",
		"snapshot /shop Grove-Snapshot=true", "deleted /shop/gone Grove-Snapshot=gone", "deleted /shop/c",
		"changed /shop/large Grove-Truncated=true", "changed /shop/d", "skipped -",
	} {
		words := strings.Fields(text)
		header := nats.Header{"Grove-Kind": words[:1], "Grove-Path": words[1:2]}
		for _, pair := range words[2:] {
			key, value, _ := strings.Cut(pair, "=")
			header.Set(key, value)
		}
		messages = append(messages, &nats.Msg{Header: header})
	}
	s.Batch = len(messages)
	err := s.deliver(t.Context(), messages)
	want := []string{"(created /shop/a b)(acl /shop)", "gap", "(deleted /shop/c)", "gap", "(changed /shop/d)", "gap"}
	if err != nil || !slices.Equal(calls, want) {
		t.Errorf("got %q and %v, want %q", calls, err, want)
	}
}

func TestPathsInsideOtherPathsGetNoFilter(t *testing.T) {
	s := &subscription{Options: Options{Subject: "g"}}
	s.setPaths([]string{"/a/b/c", "/a b", "/a", "/a"})
	if want := "[g.*.%long.* g.*.a g.*.a%20b g.*.a%20b.> g.*.a.> g.gap g.skipped]"; fmt.Sprint(s.filters) != want {
		t.Errorf("got %v, want %s", s.filters, want)
	}
	for path, want := range map[string]bool{"/a": true, "/a/x/y": true, "/a b/x": true, "/ab": false, "/": false, "": false} {
		if s.covers(path) != want {
			t.Errorf("the paths cover %q: want %v", path, want)
		}
	}
	s.setPaths([]string{"/a", "/"})
	if want := "[g.*.> g.gap g.skipped]"; fmt.Sprint(s.filters) != want || !s.covers("/") || !s.covers("/b/c") {
		t.Errorf("got %v, want %s and all paths", s.filters, want)
	}
}
