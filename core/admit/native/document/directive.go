package document

import (
	"bytes"
	"regexp"
)

// directive12 matches the directive %YAML 1.2 where it can stand: at the start or after a line "...", and then only behind
// comments and other directives. Elsewhere such a line can be a part of a text. The group is the last digit.
var directive12 = regexp.MustCompile(`(?:\A\x{FEFF}?|[\r\n]\.\.\.(?:[ \t][^\r\n]*)?[\r\n])` +
	`(?:[ \t]*(?:[#%][^\r\n]*)?[\r\n])*?%YAML[ \t]+1\.(2)\s`)

// asYAML11 returns data with 1.1 in place of 1.2 in its directives. The library refuses any other version, and reads the
// values in the same way with or without a directive.
func asYAML11(data []byte) []byte {
	if !bytes.Contains(data, []byte("%YAML")) {
		return data
	}
	data = bytes.Clone(data)
	for _, match := range directive12.FindAllSubmatchIndex(data, -1) {
		data[match[2]] = '1'
	}
	return data
}
