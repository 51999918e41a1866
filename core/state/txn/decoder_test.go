package txn

import (
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A Decoder reads every record with its own identities and ACL, whichever whole or damaged record came before it.
func TestDecoderSharesOnlyEqualLists(t *testing.T) {
	a, b := sdk.Identity{Scheme: "digest", ID: "a"}, sdk.Identity{Scheme: "digest", ID: "b"}
	records := []Txn{{Kind: Compare}}
	for _, who := range [][]sdk.Identity{nil, {a}, {b}, {a, b}} {
		for _, acl := range [][]sdk.ACL{nil, {{Perms: sdk.PermRead, Identity: a}}, {{Perms: sdk.PermRead, Identity: b}}} {
			records = append(records, Txn{Kind: Write, Identities: who, Op: sdk.Op{Kind: sdk.OpCreate, Path: "/n", ACL: acl}})
		}
	}
	var d Decoder
	var got Txn
	for _, before := range records {
		first := Append(nil, &before)
		for _, want := range records {
			for end := range len(first) + 1 {
				if err := d.Decode(first[:end], &got); (err == nil) != (end == len(first)) {
					t.Fatalf("%d of %d bytes: %v", end, len(first), err)
				}
				if err := d.Decode(Append(nil, &want), &got); err != nil || !reflect.DeepEqual(got, want) {
					t.Fatalf("got %+v and %v, want %+v", got, err, want)
				}
			}
		}
	}
}
