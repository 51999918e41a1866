package rights

import (
	"maps"
	"reflect"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

func reading(roots ...string) sdk.Rights {
	r := sdk.Rights{Version: uint64(len(roots)), Subtrees: []sdk.SubtreePerm{{Path: "/"}}}
	for _, root := range roots {
		r.Subtrees = append(r.Subtrees, sdk.SubtreePerm{Path: root, Perms: sdk.PermRead})
	}
	return r
}

func token(roots ...string) Record {
	return OfToken([]sdk.Identity{{Scheme: sdk.SchemeSASL, ID: "ann"}}, reading(roots...))
}

// account returns the record at zxid 30 of a stream that was added at zxid 10, and reads /red.
func account(s sdk.Stream, former ...sdk.FormerSpace) Record {
	s.ID, s.Account = 10, "ann"
	return OfAccount(sdk.Streams{Zxid: 30, List: []sdk.Stream{s}, Former: former}, s.ID, reading("/red"))
}

func TestDecide(t *testing.T) {
	narrow, wide, same := token("/red"), token("/blue", "/red"), Version{20, "1"}
	open := []sdk.SubtreePerm{{Path: "/", Perms: sdk.PermAll}, {Path: "/red"}}
	for name, c := range map[string]struct {
		stored Version
		last   *Record
		now    Record
		want   Decision
	}{
		"account as before":      {same, nil, account(sdk.Stream{Widened: 20, Demoted: 20}), Decision{}},
		"account reads less":     {Version{20, "2"}, nil, account(sdk.Stream{}), Decision{purge: true}},
		"account regains a role": {same, nil, account(sdk.Stream{Widened: 21}), Decision{Gap: true, purge: true}},
		"account is demoted":     {same, nil, account(sdk.Stream{Demoted: 21}), Decision{true, true, []string{"/"}}},
		"its space is removed":   {same, nil, account(sdk.Stream{}, sdk.FormerSpace{Path: "/red", Zxid: 21}), Decision{true, true, []string{"/red"}}},
		"another is removed":     {same, nil, account(sdk.Stream{}, sdk.FormerSpace{Path: "/blue", Zxid: 21}), Decision{}},
		"token after a restart":  {narrow.Version, nil, narrow, Decision{}},
		"token reads less":       {wide.Version, &wide, narrow, Decision{}},
		"token reads more":       {narrow.Version, &narrow, wide, Decision{Gap: true}},
		"former rights unknown":  {wide.Version, nil, narrow, Decision{Gap: true}},
		"old version put back":   {wide.Version, &narrow, wide, Decision{Gap: true}},
		"token is removed":       {wide.Version, nil, Record{}, Decision{Gap: true}},
		"shared without spaces":  {Version{}, nil, Shared(sdk.Rights{Subtrees: open[:1]}), Decision{}},
		"shared beside a space":  {Version{}, nil, Shared(sdk.Rights{Subtrees: open}), Decision{purge: true}},
	} {
		if got := Decide(c.stored, c.last, c.now); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestVersionsAreStoredAsInRelease050(t *testing.T) {
	for version, metadata := range map[Version]map[string]string{
		account(sdk.Stream{}).Version: {"grove.fitted": "30 1"},
		token("/red").Version:         {"grove.reach": "e80f4931916d4062733e4d11"},
		{}:                            {},
	} {
		read, written := Stored(jetstream.StreamConfig{Metadata: metadata}), version.storeIn(jetstream.StreamConfig{}).Metadata
		if read != version || !maps.Equal(written, metadata) {
			t.Errorf("%v is read as %v, and %v is written as %v", metadata, read, version, written)
		}
	}
}
