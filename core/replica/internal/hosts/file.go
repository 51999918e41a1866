package hosts

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// fileName is the file in the data folder. It has a line with a Table as JSON, and a line with the checksum of that.
const fileName = "member-hosts"

// Table holds the addresses of host names.
type Table map[string][]netip.Addr

// Read returns the table in a data folder, or an empty one if the folder has none.
func Read(dir string) (Table, error) {
	file := filepath.Join(dir, fileName)
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var t Table
	line, _, _ := strings.Cut(string(text), "\n")
	if string(text) != withChecksum([]byte(line)) || json.Unmarshal([]byte(line), &t) != nil {
		return nil, fmt.Errorf("%s is damaged", file)
	}
	return t, nil
}

// Write replaces the table in a data folder.
func (t Table) Write(dir string) error {
	line, _ := json.Marshal(t) // names and addresses cannot fail
	return disk.WriteFile(filepath.Join(dir, fileName), withChecksum(line))
}

func withChecksum(line []byte) string {
	return fmt.Sprintf("%s\n%08x\n", line, crc32.ChecksumIEEE(line))
}
