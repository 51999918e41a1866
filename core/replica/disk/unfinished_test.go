package disk

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestFolderOfAnInterruptedRestoreIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := Create(dir, nil, Backup{Snapshot: iotest.ErrReader(io.ErrClosedPipe), Index: 1, Term: 1}); err == nil {
		t.Fatal("the restore has succeeded")
	}
	_, reading := OpenFolder(dir)
	_, serving := Open(Config{Dir: dir})
	for _, err := range []error{reading, serving} {
		if !strings.Contains(fmt.Sprint(err), "has not finished") {
			t.Errorf("the folder opens with the error %v", err)
		}
	}
}
