package sessiontable

import (
	"bytes"
	"reflect"
	"testing"
	"time"
)

func TestTableResume(t *testing.T) {
	table, secret := NewTable(), bytes.Repeat([]byte{7}, 16)
	table.Open(5, secret, 4000)
	table.Get(5).NextSeq = 9
	if table.Resume(5, bytes.Repeat([]byte{8}, 16), 1) != nil || table.Resume(6, secret, 1) != nil || table.Resume(5, nil, 1) != nil {
		t.Fatal("resumed with a wrong password, or an unknown session")
	}
	if registered := table.Get(5); registered.NextSeq != 9 || registered.Epoch != 0 {
		t.Errorf("a refused resumption changed the session: %+v", registered)
	}
	if registered := table.Resume(5, secret, 6000); registered.Epoch != 1 || registered.NextSeq != 0 || registered.After() != 6*time.Second {
		t.Errorf("resumed: %+v", registered)
	}
}

func TestTableSaveAndLoad(t *testing.T) {
	table := NewTable()
	for id := range int64(50) {
		registered := table.Open(id*3, bytes.Repeat([]byte{byte(id)}, 16), id*1000)
		registered.Epoch, registered.NextSeq = uint32(id), uint64(id)<<33
	}
	var saved bytes.Buffer
	if err := table.Save(&saved); err != nil {
		t.Fatal(err)
	}
	loaded, err := LoadTable(bytes.NewReader(saved.Bytes()))
	if err != nil || !reflect.DeepEqual(loaded, table) {
		t.Fatalf("loaded another table: %v", err)
	}
	if _, err := LoadTable(bytes.NewReader(saved.Bytes()[:saved.Len()-1])); err == nil {
		t.Error("a cut table was loaded")
	}
}

func FuzzLoadTable(f *testing.F) {
	table := NewTable()
	table.Open(5, []byte("0123456789abcdef"), 4000)
	var saved bytes.Buffer
	_ = table.Save(&saved)
	f.Add(saved.Bytes())
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, data []byte) {
		if loaded, err := LoadTable(bytes.NewReader(data)); err == nil && loaded.Len()*savedSize > len(data) {
			t.Errorf("%d sessions out of %d bytes", loaded.Len(), len(data))
		}
	})
}
