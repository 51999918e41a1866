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
	line      int64 // of its separator
	values    map[string]any
	condition string // under which the part is active; "": always
}

// propertiesReaders returns Spring Boot without a profile and with each profile. For a file of one part, it returns the
// reader for which the first of two equal keys counts.
func (s *Survey) propertiesReaders(data []byte) ([]Reader, error) {
	var parts []part
	var err error
	if bytes.Contains(data, []byte("---")) {
		parts, err = splitProperties(data)
	}
	if len(parts) < 2 {
		if _, repeats := withoutRepeats(data, 0); repeats != nil && err == nil {
			return []Reader{firstKeyCounts(data, repeats)}, nil
		}
		return nil, err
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
		readers = append(readers, s.profileReader(data, parts, active))
	}
	return readers, nil
}

// profileReader reads as Spring Boot does while one condition holds.
func (s *Survey) profileReader(written []byte, parts []part, active string) (r Reader) {
	skips := func(p part) bool { return p.condition != "" && p.condition != active }
	for _, p := range parts {
		if skips(p) {
			r.Places = append(r.Places, p.line)
		}
	}
	r.Read = func(data []byte, last int64) (any, error) {
		all := parts
		if !bytes.Equal(data, written) {
			if !bytes.Equal(data, s.old) && len(data) <= maxSmallSize {
				s.old = data
				s.oldParts, _ = splitProperties(data)
			}
			if all = s.oldParts; all == nil || len(data) > maxSmallSize {
				return Parser(s.Format.Name)(data)
			}
		}
		object := map[string]any{}
		for _, p := range all {
			if !skips(p) || p.line > last {
				maps.Copy(object, p.values)
			}
		}
		return object, nil
	}
	r.Describe = func(line int64) string {
		p := parts[slices.IndexFunc(parts, func(p part) bool { return p.line == line })]
		if i := slices.IndexFunc(parts, func(p part) bool { return p.condition == active }); active != "" {
			return fmt.Sprintf("line %d: with %.100s, Spring Boot skips the part at line %d: make the file valid without that part",
				parts[i].line, active, line)
		}
		return fmt.Sprintf("line %d: Spring Boot skips this part unless %.100s: make the file valid without it", line, p.condition)
	}
	return r
}

// splitProperties returns no parts for a file with a mistake, which the format's own parser reports.
func splitProperties(data []byte) (parts []part, err error) {
	line := int64(1)
	for _, text := range separator.Split(lineEnds.Replace(string(withoutBOM(data))), maxParts+1) {
		if len(parts) == maxParts {
			return nil, fmt.Errorf("line %d: a rule checks at most %d parts of a properties file: split the file", line, maxParts)
		}
		value, _ := parseProperties([]byte(text))
		p := part{line: line}
		if p.values, _ = value.(map[string]any); p.values == nil {
			return nil, nil
		}
		var conditions []string
		for key, value := range p.values {
			if strings.HasPrefix(key, "spring.config.activate.") || key == "spring.profiles" {
				conditions = append(conditions, fmt.Sprint(key, "=", value))
			}
		}
		slices.Sort(conditions)
		p.condition = strings.Join(conditions, " and ")
		parts, line = append(parts, p), line+int64(strings.Count(text, "\n"))
	}
	return parts, nil
}

// propertyKey matches the key in a line of joinLines.
var propertyKey = regexp.MustCompile(`^(\\.|[^=: \t\f\\\n])+`)

// firstKeyCounts reads as Apache Commons Configuration does.
func firstKeyCounts(written []byte, repeats []int64) Reader {
	read := func(data []byte, last int64) (any, error) {
		if len(data) > maxSmallSize {
			return nil, tooLarge(maxSmallSize)
		}
		text, _ := withoutRepeats(data, last)
		return parseProperties(text)
	}
	return Reader{Places: repeats, Read: read, Describe: func(line int64) string {
		key := propertyKey.Find(bytes.Split(joinLines(string(withoutBOM(written))), []byte("\n"))[line-1])
		return fmt.Sprintf("line %d: the key %.100q is repeated, and some readers keep the first value: remove one", line, key[len(keyPrefix):])
	}}
}

// withoutRepeats empties the lines up to last that repeat a key.
func withoutRepeats(data []byte, last int64) (text []byte, found []int64) {
	lines, seen := bytes.Split(joinLines(string(withoutBOM(data))), []byte("\n")), map[string]bool{}
	for i, line := range lines {
		key := propertyKey.Find(line)
		if key == nil {
			continue
		}
		lines[i] = line[len(keyPrefix):]
		if seen[string(key)] {
			found = append(found, int64(i+1))
			if int64(i+1) <= last {
				lines[i] = nil
			}
		}
		seen[string(key)] = true
	}
	return bytes.Join(lines, []byte("\n")), found
}
