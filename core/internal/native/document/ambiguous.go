package document

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxAmbiguities limits the scalars that one warning names.
const maxAmbiguities = 3

// ReadsYAML reports whether data of the format can be YAML.
func (f Format) ReadsYAML() bool {
	return f.Name == "" || f.Name == "yaml" || f.Name == "yaml-documents"
}

// Ambiguities describes the keys and values that other YAML readers see differently than a rule, or returns "". It parses
// the data only if a scan of the bytes has found a candidate.
func (f Format) Ambiguities(data []byte) string {
	if len(data) > maxSize || f.Name == "" && beginsAsJSON(data) || !mayBeAmbiguous(data) {
		return ""
	}
	var found ambiguities
	decoder := yaml.NewDecoder(bytes.NewReader(asYAML11(data)))
	for root := new(yaml.Node); decoder.Decode(root) == nil; root = new(yaml.Node) {
		if f.Name != "" || root.Content[0].Kind != yaml.ScalarNode { // a single word need not be meant as YAML
			found.search(root, false)
		}
	}
	if found.more > 0 {
		found.named = append(found.named, fmt.Sprintf("and %d more", found.more))
	}
	return strings.Join(found.named, "; ")
}

type ambiguities struct {
	named []string
	more  int
}

func (a *ambiguities) search(n *yaml.Node, isKey bool) {
	for i, child := range n.Content {
		a.search(child, n.Kind == yaml.MappingNode && i%2 == 0)
	}
	if n.Kind != yaml.ScalarNode || n.Style != 0 || !isCandidate([]byte(n.Value), isKey) {
		return
	}
	switch text := ambiguity(n, isKey); {
	case text == "":
	case len(a.named) < maxAmbiguities:
		a.named = append(a.named, fmt.Sprintf("line %d: %s", n.Line, text))
	default:
		a.more++
	}
}

// The numbers of YAML 1.1, and those of the core schema of YAML 1.2.
var (
	base60   = regexp.MustCompile(`^[-+]?([1-9][0-9_]*(:[0-5]?[0-9])+|[0-9][0-9_]*(:[0-5]?[0-9])+\.[0-9_]*)$`)
	octal    = regexp.MustCompile(`^[-+]?0+[1-7][0-7]+$`) // with another value as a decimal
	number11 = regexp.MustCompile(`^[-+]?(0b[01_]+|0[0-7_]*|[1-9][0-9_]*|0x[0-9a-fA-F_]+|([0-9][0-9_]*\.|\.[0-9])[0-9_]*([eE][-+][0-9]+)?)$`)
	number12 = regexp.MustCompile(`^(0o[0-7]+|0x[0-9a-fA-F]+|[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?)$`)
)

// booleans11 has the words that are booleans only in YAML 1.1.
var booleans11 = map[string]string{
	"y": "true", "Y": "true", "yes": "true", "Yes": "true", "YES": "true", "on": "true", "On": "true", "ON": "true",
	"n": "false", "N": "false", "no": "false", "No": "false", "NO": "false", "off": "false", "Off": "false", "OFF": "false",
}

// ambiguity describes how readers differ on a plain scalar, or returns "".
func ambiguity(n *yaml.Node, isKey bool) string {
	text := n.Value
	value, err := scalar(n)
	if err != nil {
		return ""
	}
	if _, isString := value.(string); isString || isKey {
		other, advice := booleans11[text], strconv.Quote(text)
		switch {
		case base60.MatchString(text):
			other = "a number in base 60"
		case number11.MatchString(text):
			other = "a number"
		case other == "":
			return ""
		case !isKey:
			advice = other + " or " + advice
		}
		return fmt.Sprintf("%s is a string for the rule, but %s in YAML 1.1: write %s", text, other, advice)
	}
	var other string
	switch {
	case !number11.MatchString(text):
		other = "a string in YAML 1.1"
	case !number12.MatchString(text):
		other = "a string in YAML 1.2"
	case octal.MatchString(text):
		other = "a decimal number in YAML 1.2"
	default:
		return ""
	}
	number := fmt.Sprint(value)
	if mantissa, exponent, ok := strings.Cut(strings.ToLower(number), "e"); ok { // YAML 1.1 needs a point and a sign
		if !strings.Contains(mantissa, ".") {
			mantissa += ".0"
		}
		power, _ := strconv.Atoi(exponent) // scalar has parsed the number
		number = fmt.Sprintf("%se%+d", mantissa, power)
	}
	return fmt.Sprintf("%s is %s for the rule, but %s: write %s or %q", text, number, other, number, text)
}
