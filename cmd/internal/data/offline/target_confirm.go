package offline

import "os"

// Confirms reports whether a successful save proves that the backup is stored. That holds for a file, also after the
// shell's >. The reader of a pipe can take all bytes and then fail.
func (t Target) Confirms() bool {
	f, ok := t.pipe.(*os.File)
	if !ok {
		return !t.IsPipe()
	}
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}
