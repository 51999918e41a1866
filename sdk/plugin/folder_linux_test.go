package plugin

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestOnlyARegularFileNamesThePluginsChildren(t *testing.T) {
	regular, link, pipe, large := t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()
	for _, err := range []error{
		os.WriteFile(filepath.Join(regular, groupName), []byte("id 7"), 0o600),
		os.Symlink(filepath.Join(regular, groupName), filepath.Join(link, groupName)),
		syscall.Mkfifo(filepath.Join(pipe, groupName), 0o600),
		os.WriteFile(filepath.Join(large, groupName), make([]byte, 4096), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for dir, want := range map[string]int{regular: 4, link: 0, pipe: 0, large: 256} {
		if got := notedGroup(dir); len(got) != want {
			t.Errorf("%s: %d bytes, want %d", dir, len(got), want)
		}
	}
}
