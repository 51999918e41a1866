package document

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Difference is a place in a document that a [Reader] sees differently than the format's own parser.
type Difference struct {
	Place int64  // grows with the line, and then with the column
	Text  string // names the line and the cure
}

// Everywhere is behind the place of every difference.
const Everywhere = math.MaxInt64

// Reader parses a document as some common programs do. Behind the place last, it reads as the format's own parser does.
type Reader func(data []byte, last int64) (any, []Difference, error)

// OtherReaders returns the common readers that may disagree with the format's own parser about a document. For most
// documents, a scan of the bytes shows that there are none.
func (f Format) OtherReaders(data []byte) (readers []Reader, err error) {
	if f.Name == "properties" && len(data) <= maxSmallSize {
		return propertiesReaders(data)
	}
	if !f.readsAsYAML(data) || !mayBeAmbiguous(data) {
		return nil, nil
	}
	for _, dialect := range yamlDialects {
		readers = append(readers, func(data []byte, last int64) (any, []Difference, error) {
			c, parse := newConverter(data), (*converter).document
			if f.Name == "yaml-documents" {
				parse = (*converter).documents
			}
			c.dialect, c.last = dialect, last
			value, err := parse(c, data)
			if _, isObject := value.(map[string]any); f.Name == "" && !isObject {
				if _, isList := value.([]any); !isList { // a single word need not be meant as YAML
					value, err = parseJSONOrYAML(data)
					return value, nil, err
				}
			}
			return value, c.found, err
		})
	}
	return readers, nil
}

func (f Format) readsAsYAML(data []byte) bool {
	return len(data) <= maxSize && (f.Name == "" && !beginsAsJSON(data) || f.Name == "yaml" || f.Name == "yaml-documents")
}

// yamlDialect describes a family of YAML readers.
type yamlDialect struct {
	name       string
	scalar     func(text string, own any) any // returns the value of a plain scalar that the rule reads as own
	lateMerges bool                           // a merge replaces the keys before it
}

var yamlDialects = []yamlDialect{
	{"YAML 1.1", scalar11, false},
	{"YAML 1.2", scalar12, false},
	{"Kubernetes and go-yaml 2", func(text string, own any) any { return cmp.Or(booleans11[text], own) }, true},
}

// The numbers of YAML 1.1, and those of the core schema of YAML 1.2.
var (
	base60   = regexp.MustCompile(`^[-+]?([1-9][0-9_]*(:[0-5]?[0-9])+|[0-9][0-9_]*(:[0-5]?[0-9])+\.[0-9_]*)$`)
	octal    = regexp.MustCompile(`^[-+]?0+[1-7][0-7]+$`) // with another value as a decimal
	number11 = regexp.MustCompile(`^[-+]?(0b[01_]+|0[0-7_]*|[1-9][0-9_]*|0x[0-9a-fA-F_]+|([0-9][0-9_]*\.|\.[0-9])[0-9_]*([eE][-+][0-9]+)?)$`)
	number12 = regexp.MustCompile(`^(0o[0-7]+|0x[0-9a-fA-F]+|[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?)$`)
)

// booleans11 has the words that are booleans only in YAML 1.1.
var booleans11 = map[string]any{
	"y": true, "Y": true, "yes": true, "Yes": true, "YES": true, "on": true, "On": true, "ON": true,
	"n": false, "N": false, "no": false, "No": false, "NO": false, "off": false, "Off": false, "OFF": false,
}

// scalar11 reads as PyYAML does, for which y and n are strings.
func scalar11(text string, own any) any {
	switch _, isNumber := own.(json.Number); {
	case isNumber && !number11.MatchString(text):
		return text
	case base60.MatchString(text):
		sum := 0.0
		for part := range strings.SplitSeq(strings.ReplaceAll(strings.TrimLeft(text, "+-"), "_", ""), ":") {
			digit, _ := strconv.ParseFloat(part, 64) // the pattern has matched
			sum = 60*sum + digit
		}
		if text[0] == '-' {
			sum = -sum
		}
		return json.Number(strconv.FormatFloat(sum, 'f', -1, 64))
	case len(text) > 1:
		return cmp.Or(booleans11[text], own)
	}
	return own
}

func scalar12(text string, own any) any {
	switch _, isNumber := own.(json.Number); {
	case isNumber && !number12.MatchString(text):
		return text
	case octal.MatchString(text):
		return json.Number(strings.TrimRight(text[:1], "+0") + strings.TrimLeft(text, "+-0"))
	}
	return own
}

// inDialect returns the value of a scalar in the converter's dialect.
func (c *converter) inDialect(n *yaml.Node, own any) any {
	if c.dialect.scalar == nil || n.Style != 0 || !isCandidate([]byte(n.Value)) {
		return own
	}
	other := c.dialect.scalar(n.Value, own)
	if same(own, other) {
		return own
	}
	if !c.differs(n, fmt.Sprintf("%s is %s in %s", n.Value, toJSON(other), c.dialect.name), spellings(n.Value, own, other)) {
		return own
	}
	return other
}

// spellings returns the ways to write a scalar on which all readers agree.
func spellings(text string, values ...any) string {
	var all []string
	for _, value := range append(values, text) {
		spelling := toJSON(value)
		if _, isNumber := value.(json.Number); isNumber && !number11.MatchString(spelling) { // it has an exponent
			number, _ := strconv.ParseFloat(spelling, 64) // the parser has accepted it
			spelling = strconv.FormatFloat(number, 'f', -1, 64)
		}
		if !slices.Contains(all, spelling) {
			all = append(all, spelling)
		}
	}
	return "write " + strings.Join(all, " or ")
}

// differs notes a difference, and reports whether the converter follows its dialect there.
func (c *converter) differs(n *yaml.Node, what, cure string) bool {
	place := int64(n.Line)<<32 | int64(n.Column)
	c.found = append(c.found, Difference{place, fmt.Sprintf("line %d: %s: %s", n.Line, what, cure)})
	return place <= c.last
}

// mergeOver lets a merge replace the keys before it, if the converter's dialect does that.
func (c *converter) mergeOver(object map[string]any, key *yaml.Node, earlier, merged []any) {
	if !c.dialect.lateMerges || len(object)+len(earlier) == 0 {
		return
	}
	if c.differs(key, "<< replaces the keys before it in "+c.dialect.name, "make it the first key, and the only <<") {
		for _, each := range slices.Backward(merged) {
			defaults, _ := each.(map[string]any)
			for name, value := range defaults {
				object[name] = value
			}
		}
	}
}
