package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
	"golang.org/x/text/encoding/charmap"
)

// parseProperties returns an object of texts. Like Java's resource bundles, it reads what is not UTF-8 as Latin-1.
func parseProperties(data []byte) (any, error) {
	if at := bytes.IndexByte(data, 0); at >= 0 {
		return nil, errorAt(data, at, errors.New("the data has a null byte: write it in UTF-8 or Latin-1"))
	}
	data = withoutBOM(data)
	if !utf8.Valid(data) {
		data, _ = charmap.ISO8859_1.NewDecoder().Bytes(data) // every byte is a character
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true} // ${NAME} would read the environment
	all, err := loader.LoadBytes(joinSurrogates(joinLines(string(data))))
	if err != nil {
		return nil, errors.New(strings.Replace(err.Error(), "properties: Line", "line", 1))
	}
	object := make(map[string]any, all.Len())
	for key, value := range all.Map() {
		object[key[len(keyPrefix):]] = value
	}
	return object, nil
}

// keyPrefix goes before each key. Java allows an empty key, at which the library fails and leaves a goroutine behind.
const keyPrefix = "k"

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// joinLines puts each property on the line where it begins, behind keyPrefix, and empties all other lines. Unlike Java, the
// library continues neither a key nor a line that ends in CRLF.
func joinLines(text string) []byte {
	joined := make([]byte, 0, len(text))
	continued, ends := false, 0
	for line := range strings.SplitSeq(lineEnds.Replace(text), "\n") {
		line = strings.TrimLeft(line, " \t\f")
		if !continued {
			if line == "" || line == `\` || line[0] == '#' || line[0] == '!' {
				ends++
				continue
			}
			joined, ends = append(joined, strings.Repeat("\n", ends)+keyPrefix...), 0
		}
		continued = (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
		if continued {
			line = line[:len(line)-1]
		}
		joined = append(joined, line...)
		ends++
	}
	return joined
}

// surrogates matches the two escapes of a character beyond 16 bits, or an escaped backslash, which begins no such pair.
var surrogates = regexp.MustCompile(`\\(\\|u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2})`)

// joinSurrogates replaces such pairs by their characters. The library would make two invalid characters of each.
func joinSurrogates(text []byte) []byte {
	return surrogates.ReplaceAllFunc(text, func(pair []byte) []byte {
		if pair[1] == '\\' {
			return pair
		}
		var character string
		_ = json.Unmarshal([]byte(`"`+string(pair)+`"`), &character) // JSON has the same escapes
		return []byte(character)
	})
}
