package feed_test

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

func TestASavedWindowKeepsRevisionsAndPreviousValues(t *testing.T) {
	before := sdk.Value{Revisions: sdk.Revisions{Created: 2, Modified: 3, Writes: 4}, Lease: 5}
	after := sdk.Value{Revisions: sdk.Revisions{Created: 2, Modified: 6, Writes: 5}, Lease: 7}
	changed := sdk.Change{
		Kind: sdk.Changed, Path: "/c/a", Data: []byte("new"), Private: true,
		Previous: &sdk.Previous{Data: []byte{}}, Counted: &sdk.Counted{Revision: 6, Before: before, After: after},
	}
	created := sdk.Change{Kind: sdk.Created, Path: "/c/b", Data: []byte{}, Counted: &sdk.Counted{Revision: 6, After: after}}
	want := []sdk.Transaction{
		{Zxid: 11, Changes: []sdk.Change{changed}},
		{Zxid: 12, Changes: []sdk.Change{created, {Kind: sdk.Created, Path: "/other"}, changed}},
	}
	w := feed.NewAfter(feed.Limits{}, 10)
	for _, transaction := range want {
		w.Append(transaction)
	}
	var saved bytes.Buffer
	if err := w.Save(&saved); err != nil {
		t.Fatal(err)
	}
	loaded, err := feed.Load(&saved, feed.Limits{})
	if err != nil {
		t.Fatal(err)
	}
	got := make([]sdk.Transaction, 3)
	if n, err := loaded.After(10, got); err != nil || !reflect.DeepEqual(got[:n], want) {
		t.Errorf("loaded %+v, %v", got, err)
	}
}
