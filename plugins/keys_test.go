package plugins

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// noKeys is a host that has no counted subtree.
type noKeys struct{ sdk.UnimplementedHost }

func (noKeys) ReadKeys(context.Context, sdk.KeyRoot, int64, *sdk.KeyTxn) (*sdk.KeyResult, error) {
	return nil, sdk.CodeNoNode
}

func (noKeys) KeyEvents(context.Context, sdk.KeyRoot, sdk.KeySpan, int64) (sdk.KeyEvents, error) {
	return sdk.KeyEvents{}, sdk.CodeNoNode
}

func (noKeys) KeyStatus(context.Context, sdk.KeyRoot) (sdk.KeyStatus, error) {
	return sdk.KeyStatus{}, sdk.CodeNoNode
}

func TestReadingKeysNeedsTheFeedOfTheWholeSubtree(t *testing.T) {
	for word, want := range map[string]error{
		"feed": sdk.CodeNoNode, "feed:/etcd/**": sdk.CodeNoNode,
		"read": sdk.CodeNoAuth, "feed:/etcd": sdk.CodeNoAuth, "feed:/etcd/app/**": sdk.CodeNoAuth, "feed:/other/**": sdk.CodeNoAuth,
	} {
		grant, err := ParseGrant([]string{word})
		if err != nil {
			t.Fatal(err)
		}
		host := Limit(noKeys{}, grant)
		_, read := host.ReadKeys(t.Context(), "/etcd", 0, new(sdk.KeyTxn))
		_, events := host.KeyEvents(t.Context(), "/etcd", sdk.KeySpan{}, 1)
		_, status := host.KeyStatus(t.Context(), "/etcd")
		for _, err := range []error{read, events, status} {
			if !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", word, err, want)
			}
		}
	}
}

func (noKeys) Status(context.Context) (sdk.Status, error) { return sdk.Status{}, nil }

// keysBehindLogin is a host that requires a login, and has no counted subtree.
type keysBehindLogin struct{ sdk.UnimplementedHost }

func (keysBehindLogin) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{LoginRequired: true}, nil
}

func (keysBehindLogin) GetKeys(context.Context, []sdk.Identity, sdk.KeyRoot, sdk.KeyRequest) (sdk.KeyStepResult, error) {
	return sdk.KeyStepResult{}, sdk.CodeNoNode
}

func TestGetKeysNeedsTheGrantToReadAndALogin(t *testing.T) {
	ann := []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: "ann"}}
	for _, c := range []struct {
		word  string
		who   []sdk.Identity
		slots int64
		want  error
	}{
		{"read:/kv/**", ann, 1, sdk.CodeNoNode},
		{"read:/kv/**", ann, 0, sdk.CodeQuotaExceeded},
		{"read:/kv/shop/**", ann, 1, sdk.CodeNoAuth},
		{"read:/kv/**", []sdk.Identity{ann[0], sdk.Super}, 1, sdk.CodeNoAuth},
		{"read:/kv/**", nil, 1, sdk.CodeAuthRequired},
	} {
		host := newLimited(keysBehindLogin{}, "kv", grant(t, c.word, "as:sasl:ann"), feedPace{})
		host.slots = newSlots(c.slots)
		for range 2 { // the first call gives its slot back
			if _, err := host.GetKeys(t.Context(), c.who, "/kv", sdk.KeyRequest{After: 1, Wait: 1}); !errors.Is(err, c.want) {
				t.Errorf("%+v: got %v", c, err)
			}
		}
	}
}
