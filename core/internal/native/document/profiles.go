package document

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// maxParts limits the parts of a properties file, because a rule checks the file once for each profile.
const maxParts = 32

// separator matches the line at which Spring Boot splits a properties file.
var separator = regexp.MustCompile(`(?m)^[#!]---[ \t\f]*$`)

// part is what Spring Boot calls a document of a properties file.
type part struct {
	line      int // of its separator
	values    map[string]any
	condition string // under which the part is active; "": always
}

// propertiesReaders returns Spring Boot without a profile and with each profile. For a file of one part, it returns the
// reader for which the first of two equal keys counts.
func propertiesReaders(data []byte) ([]Reader, error) {
	var parts []part
	var err error
	if bytes.Contains(data, []byte("---")) {
		parts, err = splitProperties(data)
	}
	if len(parts) < 2 {
		if _, repeats := withoutRepeats(data, 0); repeats == nil || err != nil {
			return nil, err
		}
		return []Reader{firstKeyCounts}, nil
	}
	conditions := map[string]bool{"": true}
	for _, p := range parts {
		conditions[p.condition] = true
	}
	for _, p := range parts {
		if p.condition != "" && conditions[strings.Replace(p.condition, "=", "=!", 1)] { // one of the two is always active
			delete(conditions, "")
		}
	}
	var readers []Reader
	for _, active := range slices.Sorted(maps.Keys(conditions)) {
		readers = append(readers, func(data []byte, last int64) (any, []Difference, error) {
			parts, err := splitProperties(data)
			object, found := map[string]any{}, []Difference(nil)
			for _, p := range parts {
				if p.condition != "" && p.condition != active {
					found = append(found, Difference{int64(p.line),
						fmt.Sprintf("line %d: Spring Boot skips this part unless %.100s: make the file valid without it", p.line, p.condition)})
					if int64(p.line) <= last {
						continue
					}
				}
				maps.Copy(object, p.values)
			}
			return object, found, err
		})
	}
	return readers, nil
}

func splitProperties(data []byte) (parts []part, err error) {
	line := 1
	for _, text := range separator.Split(lineEnds.Replace(string(withoutBOM(data))), maxParts+1) {
		if len(parts) == maxParts {
			return nil, fmt.Errorf("line %d: a rule checks at most %d parts of a properties file: split the file", line, maxParts)
		}
		value, _ := parseProperties([]byte(text)) // the format's own parser reports the mistakes
		p := part{line: line}
		p.values, _ = value.(map[string]any)
		var conditions []string
		for key, value := range p.values {
			if strings.HasPrefix(key, "spring.config.activate.") || key == "spring.profiles" {
				conditions = append(conditions, fmt.Sprint(key, "=", value))
			}
		}
		slices.Sort(conditions)
		p.condition = strings.Join(conditions, " and ")
		parts, line = append(parts, p), line+strings.Count(text, "\n")
	}
	return parts, nil
}

// propertyKey matches the key in a line of joinLines.
var propertyKey = regexp.MustCompile(`^(\\.|[^=: \t\f\\\n])+`)

// firstKeyCounts reads as Apache Commons Configuration does.
func firstKeyCounts(data []byte, last int64) (any, []Difference, error) {
	text, found := withoutRepeats(data, last)
	value, err := parseProperties(text)
	return value, found, err
}

// withoutRepeats empties the lines up to last that repeat a key.
func withoutRepeats(data []byte, last int64) (text []byte, found []Difference) {
	lines, seen := bytes.Split(joinLines(string(withoutBOM(data))), []byte("\n")), map[string]bool{}
	for i, line := range lines {
		key := propertyKey.Find(line)
		if key == nil {
			continue
		}
		lines[i] = line[len(keyPrefix):]
		if seen[string(key)] {
			found = append(found, Difference{int64(i + 1),
				fmt.Sprintf("line %d: the key %.100q is repeated, and some readers keep the first value: remove one", i+1, key[len(keyPrefix):])})
			if int64(i+1) <= last {
				lines[i] = nil
			}
		}
		seen[string(key)] = true
	}
	return bytes.Join(lines, []byte("\n")), found
}
