package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/core/replica/disk"
)

const followsFile = "continuous-backups" // in the data directory; see encodeFollows

// Load reads the records of an earlier run. It only logs a failure, because the other members have the records too.
func (f *Follows) Load() {
	text, err := os.ReadFile(filepath.Join(f.cfg.Dir, followsFile))
	var records map[string]progress
	if err == nil {
		records, err = decodeFollows(text)
	}
	if err == nil {
		f.merge(records)
	} else if !errors.Is(err, fs.ErrNotExist) {
		f.cfg.Logger.Warn("cannot read the progress of continuous backups", "file", followsFile, "error", err)
	}
}

// write brings the file up to date.
func (f *Follows) write() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	records := f.snapshot()
	if maps.Equal(records, f.written) {
		return nil
	}
	err := disk.WriteFile(filepath.Join(f.cfg.Dir, followsFile), string(encodeFollows(records)))
	if err == nil {
		f.written = records
	}
	return err
}

func (f *Follows) writeOrLog() {
	if err := f.write(); err != nil {
		f.cfg.Logger.Warn("cannot write the progress of continuous backups", "error", err)
	}
}

// encodeFollows returns a line of JSON, and a line with its checksum.
func encodeFollows(records map[string]progress) []byte {
	line, _ := json.Marshal(records) // never fails
	return withChecksum(line)
}

func withChecksum(line []byte) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", line, crc32.ChecksumIEEE(line))
}

func decodeFollows(text []byte) (records map[string]progress, err error) {
	line, _, _ := bytes.Cut(text, []byte("\n"))
	if !bytes.Equal(text, withChecksum(line)) {
		return nil, errors.New("the file is damaged: its checksum is wrong")
	}
	err = json.Unmarshal(line, &records)
	return records, err
}
