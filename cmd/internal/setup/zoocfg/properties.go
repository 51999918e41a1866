package zoocfg

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/magiconair/properties"
)

// An entry is one line of a configuration, or one system property of the Java command line.
type entry struct {
	key, value string // without blanks around them
	name       string // under which ZooKeeper reads it, see propertyOf; "" if it does not
	where      string // zoo.cfg:12, or -D
	java       bool   // from the command line
}

// parseProperties reads a text of package textfile in the format of java.util.Properties, in the order of the file. The
// library gets each property alone, because it reports neither line numbers nor repeated keys.
func parseProperties(name, text string) (entries []entry, err error) {
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true} // ${NAME} would read the environment
	var property []byte
	var where string
	for i, line := range strings.Split(text+"\n", "\n") {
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
			if strings.Count(value, "\uFFFD") > bytes.Count(property, []byte("\uFFFD")) {
				return nil, fmt.Errorf(`%s: Grove cannot read the escapes \uD800 to \uDFFF: write the character itself, in UTF-8`, where)
			}
			entries = append(entries, entry{key: strings.TrimSpace(key[len(keyPrefix):]), value: strings.TrimSpace(value), where: where})
		}
		property = nil
	}
	return entries, nil
}

// keyPrefix goes before each key. Java allows an empty key, as in a line of equals signs, and the library does not.
const keyPrefix = "k"
