package document

import (
	"bytes"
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

// Reader parses documents as some common programs do.
type Reader struct {
	// Places lists where it differs from the format's own parser about one document, in ascending order. Two readers with the
	// same places see the same value.
	Places []int64
	// Read parses that document, or an earlier version. Behind the place last, it reads as the format's own parser does.
	Read func(data []byte, last int64) (any, error)
	// Describe names the line of a place, and the cure.
	Describe func(place int64) string
}

// Everywhere is behind every place.
const Everywhere = math.MaxInt64

// Survey finds the readers for the documents of one write.
type Survey struct {
	Format Format

	old      []byte // the earlier version of a properties file that was split last
	oldParts []part
}

// OtherReaders returns the common readers that may disagree with the format's own parser about a document. For most
// documents, a scan of the bytes shows that there are none.
func (s *Survey) OtherReaders(data []byte) (readers []Reader, err error) {
	f := s.Format
	if f.Name == "properties" && len(data) <= maxSmallSize {
		return s.propertiesReaders(data)
	}
	if !f.readsAsYAML(data) || !mayBeAmbiguous(data) {
		return nil, nil
	}
	for _, dialect := range yamlDialects {
		readers = append(readers, f.yamlReader(dialect, data))
	}
	f.visitCandidates(data, func(n *yaml.Node) {
		for i, dialect := range yamlDialects {
			if _, differs := dialect.read(n); differs {
				readers[i].Places = append(readers[i].Places, placeOf(n))
			}
		}
	})
	return readers, nil
}

func (f Format) readsAsYAML(data []byte) bool {
	return len(data) <= maxSize && (f.Name == "" && !meantAsJSON(data) || f.Name == "yaml" || f.Name == "yaml-documents")
}

func (f Format) yamlReader(dialect yamlDialect, written []byte) Reader {
	read := func(data []byte, last int64) (any, error) {
		if !f.readsAsYAML(data) {
			return Parser(f.Name)(data)
		}
		c := newConverter(data)
		c.other = map[*yaml.Node]any{}
		c.prepare = func(root *yaml.Node) {
			f.visitBelow(root, func(n *yaml.Node) {
				if value, differs := dialect.read(n); differs && placeOf(n) <= last {
					c.other[n] = value
				}
			})
		}
		if f.Name == "yaml-documents" {
			return c.documents(data)
		}
		return c.document(data)
	}
	return Reader{Read: read, Describe: func(place int64) (text string) {
		f.visitCandidates(written, func(n *yaml.Node) {
			if placeOf(n) == place {
				text = fmt.Sprintf("line %d: %s", n.Line, dialect.describe(n))
			}
		})
		return text
	}}
}

// visitCandidates calls visitBelow for each document. The format's own parser reports the mistakes.
func (f Format) visitCandidates(data []byte, visit func(*yaml.Node)) {
	decoder := yaml.NewDecoder(bytes.NewReader(asYAML11(data)))
	for root := new(yaml.Node); decoder.Decode(root) == nil; root = new(yaml.Node) {
		f.visitBelow(root, visit)
	}
}

// visitBelow visits the scalars and merge keys about which readers may differ. It follows no alias.
func (f Format) visitBelow(parent *yaml.Node, visit func(*yaml.Node)) {
	for i, n := range parent.Content {
		switch isKey := parent.Kind == yaml.MappingNode && i%2 == 0; {
		case n.Kind != yaml.ScalarNode:
			f.visitBelow(n, visit)
		case parent.Kind == yaml.DocumentNode && f.Name == "": // a single word need not be meant as YAML
		case isKey && i > 0 && isMerge(n), (!isKey || n.Anchor != "") && n.Style == 0 && isCandidate([]byte(n.Value)):
			visit(n)
		}
	}
}

func isMerge(key *yaml.Node) bool { return key.ShortTag() == "!!merge" }

func placeOf(n *yaml.Node) int64 { return int64(n.Line)<<32 | int64(n.Column) }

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

// read returns the value of a candidate, and whether the format's own parser reads it differently.
func (d yamlDialect) read(n *yaml.Node) (value any, differs bool) {
	if isMerge(n) {
		return n.Value, d.lateMerges
	}
	own, err := scalar(n)
	value = d.scalar(n.Value, own)
	return value, err == nil && !same(own, value)
}

// describe returns the difference at a candidate, and the cure.
func (d yamlDialect) describe(n *yaml.Node) string {
	if isMerge(n) {
		return "<< replaces the keys before it in " + d.name + ": make it the first key, and the only <<"
	}
	own, _ := scalar(n) // read has accepted it
	other, _ := d.read(n)
	return fmt.Sprintf("%s is %s in %s: %s", n.Value, toJSON(other), d.name, spellings(n.Value, own, other))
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
