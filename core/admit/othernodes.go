package admit

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk"
)

var (
	// dataCall matches a call of data(). Its groups are the fixed beginning of the path, and the character behind it.
	dataCall = regexp.MustCompile(`\.\s*data\s*\(\s*(?:['"](/[^'"\\*]+)['"]\s*([)+]))?`)

	usesParams  = regexp.MustCompile(`(^|[^.\w'"/])params\b`)
	testsParams = regexp.MustCompile(`params\s*[=!]=\s*null|null\s*[=!]=\s*params`)
)

// ParamsPattern returns a pattern for the nodes that have the rule's parameters, or "".
func (r *Rule) ParamsPattern() string { return component.ReplaceAllString(r.Params, "*") }

// OtherNodes returns patterns for the nodes that the rule parses besides the written node. It reports false if the rule
// also computes paths that no pattern covers.
func (r *Rule) OtherNodes() (patterns []string, complete bool) {
	if r.Params != "" {
		patterns = append(patterns, r.ParamsPattern())
	}
	complete = true
	for _, call := range dataCall.FindAllStringSubmatch(strings.Join(r.expressions(), "\n"), -1) {
		switch path := call[1]; call[2] {
		case ")":
			patterns = append(patterns, path)
		case "+":
			patterns = append(patterns, path+"*/**")
		default:
			complete = false
		}
	}
	return patterns, complete
}

// NeedsParams reports whether an expression refuses the writes for which the parameters are missing.
func (r *Rule) NeedsParams() bool {
	return slices.ContainsFunc(append([]Check{{CEL: r.CEL}}, r.Checks...), func(c Check) bool {
		return !c.Warn && usesParams.MatchString(c.CEL) && !testsParams.MatchString(c.CEL)
	})
}

// JudgesParams reports whether the rule also matches the nodes that have its parameters.
func (r *Rule) JudgesParams() bool {
	return r.Params != "" && slices.ContainsFunc(r.Paths, func(pattern string) bool {
		glob, err := sdk.ParseGlob(pattern)
		return err == nil && glob.Match(component.ReplaceAllString(r.Params, anyNumber))
	})
}

// ParsesOthersAsLevel7 reports whether the key level7_reads makes no difference to the values of other nodes.
func (r *Rule) ParsesOthersAsLevel7() bool {
	return r.Format == "" || r.Format == "yaml" || r.Format == "protobuf"
}

// NeedsLevel7For reports whether the rule would misread the data of another node without the key level7_reads.
func (r *Rule) NeedsLevel7For(data []byte) bool {
	before, err := document.Parser("")(data)
	if format, _ := document.Guess([][]byte{data}); err != nil || format == r.Format || r.ParsesOthersAsLevel7() {
		return false
	}
	after, err := document.Parser(r.Format)(data)
	return err != nil || !reflect.DeepEqual(before, after)
}

// CanParseParams reports whether data has the format in which the rule parses its parameters.
func (r *Rule) CanParseParams(data []byte) bool {
	format := r.Format
	if r.Level7Reads || format == "protobuf" {
		if r.JudgesParams() { // they can have either format
			return true
		}
		format = ""
	}
	value, err := document.Parser(format)(data)
	_, isText := value.(string)
	guess, _ := document.Guess([][]byte{data})
	switch format { // almost any text is valid as properties, and as a string of YAML
	case "properties":
		return err == nil && guess != "json"
	case "", "yaml":
		return err == nil && !(isText && (guess == "properties" || guess == "toml"))
	}
	return err == nil
}
