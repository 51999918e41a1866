// Package imported holds the result of 'grove config import': the settings of another server in Grove's keys, and the notes
// about them. The packages zoocfg and etcdcfg produce it.
package imported

import "fmt"

// Config is a translated configuration. Every entry of the source is behind a setting, or has a note.
type Config struct {
	Source   string // name of the file that was translated
	Settings []Setting
	Notes    []Note // in the order of the source
	Files    []File // that the settings name, and that the caller must write
}

// Setting is one key of Grove's configuration. Value is a string, an int, a bool or a []string.
type Setting struct {
	Key   string
	Value any
	From  string // the keys of the source that it comes from
}

// Note says that an entry was left out, or has another meaning in Grove.
type Note struct {
	Where string // file:line, -D, or an option of Java
	Key   string
	Text  string
}

// String returns the note as one line.
func (n Note) String() string {
	if n.Key == "" {
		return n.Where + ": " + n.Text
	}
	return fmt.Sprintf("%s: %s: %s", n.Where, n.Key, n.Text)
}

// File is a file that the configuration needs beside it.
type File struct {
	Name string
	Text []byte
}
