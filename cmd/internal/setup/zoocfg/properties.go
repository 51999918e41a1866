package zoocfg

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
)

// An entry is one line of a configuration, or one system property of the Java command line.
type entry struct {
	key, value string // without blanks around them
	name       string // under which ZooKeeper reads it, see propertyOf; "" if it does not
	where      string // zoo.cfg:12, or -D
	java       bool   // from the command line
	latin1     bool   // its line has bytes above 127
}

// lineEnds turns the other line ends of Java into "\n".
var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// parseProperties reads the bytes of a file as java.util.Properties does, in ISO 8859-1, and keeps their order. The library
// gets each property alone, because it reports neither line numbers nor repeated keys.
func parseProperties(name, text string) (entries []entry, err error) {
	loader := properties.Loader{Encoding: properties.ISO_8859_1, DisableExpansion: true} // ${NAME} would read the environment
	var property []byte
	var where string
	for i, line := range strings.Split(lineEnds.Replace(text)+"\n", "\n") {
		line = strings.TrimLeft(line, " \t\f")
		if property == nil {
			if line == "" || line[0] == '#' || line[0] == '!' {
				continue
			}
			property, where = []byte(keyPrefix), fmt.Sprintf("%s:%d", name, i+1)
		}
		property = append(property, line...)
		if backslashes := len(line) - len(strings.TrimRight(line, `\`)); backslashes%2 == 1 { // the next line continues it
			property = property[:len(property)-1]
			continue
		}
		parsed, err := loader.LoadBytes(property)
		if err != nil { // its text may show a password
			return nil, fmt.Errorf(`%s: malformed \u: it needs four hexadecimal digits`, where)
		}
		for key, value := range parsed.Map() {
			if strings.ContainsRune(value, utf8.RuneError) {
				return nil, fmt.Errorf(`%s: Grove cannot read the escapes \uD800 to \uDFFF: remove them, and correct the value after the import`, where)
			}
			latin1 := slices.Max(property) >= utf8.RuneSelf
			entries = append(entries, entry{key: trim(key[len(keyPrefix):]), value: trim(value), where: where, latin1: latin1})
		}
		property = nil
	}
	return entries, nil
}

// trim works like Java's String.trim, which keeps a no-break space.
func trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' })
}

// keyPrefix goes before each key. Java allows an empty key, as in a line of equals signs, and the library does not.
const keyPrefix = "k"
