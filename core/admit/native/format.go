package native

import (
	"slices"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk"
)

func (r *Rule) format() document.Format {
	return document.Format{Name: r.Format, Descriptors: r.Descriptors, MessageType: r.MessageType}
}

// hasFormat reports whether a node that an expression reads has the format of the rule. A message type of Protobuf
// describes only the nodes that the rule matches. Up to feature level 7, that holds for every format but JSON and YAML.
func (r *Rule) hasFormat(path string, level7 bool) bool {
	if !level7 && r.Format != "protobuf" {
		return true
	}
	matches := func(glob sdk.Glob) bool { return glob.Match(path) }
	return !r.format().IsJSONOrYAML() && slices.ContainsFunc(r.Globs, matches) && !slices.ContainsFunc(r.Excluded, matches)
}
