package zoocfg

import (
	"bytes"
	"os"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk/textfile"
)

// readLatin reads a text file whose encoding is ISO 8859-1 for Java, which is that of properties. Most people save UTF-8, so
// only other bytes are taken for ISO 8859-1.
func readLatin(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	return decodeLatin(name, data)
}

// decodeLatin returns the text in the contents of such a file.
func decodeLatin(name string, data []byte) (string, error) {
	utf16 := bytes.HasPrefix(data, []byte{0xff, 0xfe}) || bytes.HasPrefix(data, []byte{0xfe, 0xff})
	if !utf16 && !utf8.Valid(data) {
		runes := make([]rune, len(data))
		for i, b := range data {
			runes[i] = rune(b)
		}
		data = []byte(string(runes))
	}
	return textfile.Decode(name, data)
}

// exists reports whether there is a file or a folder.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
