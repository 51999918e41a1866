package native

import (
	"bytes"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

// maxMemory limits the estimate for a new rule, because a trial compiles a rule that no other limit counts.
const maxMemory = 64 << 20

// The bytes that a compiled rule keeps for the parts of its text.
const (
	partBytes       = 1000 // an object, a list or a boolean of a schema
	scalarBytes     = 100  // any other value of a schema
	lineBytes       = 200  // a line of settings
	componentBytes  = 64   // a component of a path in settings
	descriptorBytes = 40   // a byte of a descriptor set
)

// Memory estimates the bytes that the validator of a rule keeps, without compiling it. It stops counting soon after the
// limit for a new rule.
func Memory(r Rule) int64 { return int64(memoryOf(r, sizeOf(r))) }

func memoryOf(r Rule, s *schemaSize) int {
	memory := partBytes*s.parts + scalarBytes*s.scalars + 2*s.pathBytes + s.patternBytes + 2*s.bytes
	if bytes.Contains(r.Schema, []byte(`"unevaluated`)) { // the first refusal builds a second form of each part
		memory += partBytes * s.parts
	}
	memory += descriptorBytes * len(r.Descriptors)
	for text := range s.expressions {
		if r.Strict && memory <= maxMemory {
			memory += expression.ProgramMemory(text)
		}
	}
	for _, check := range append([]expression.Check{{CEL: r.CEL}}, r.Checks...) {
		if memory <= maxMemory {
			memory += check.Memory()
		}
	}
	for line := range strings.Lines(string(r.Settings)) {
		if r.Builtin != "" && r.Builtin != "json-schema" && memory <= maxMemory {
			memory += lineMemory(r.Builtin, strings.TrimSpace(line))
		}
	}
	return memory
}

// lineMemory estimates the bytes that a built-in validator keeps for a line of its settings.
func lineMemory(builtin, line string) int {
	if line == "" || line[0] == '#' {
		return 0
	}
	memory := lineBytes + 2*len(line) + componentBytes*strings.Count(line, "/")
	fields := strings.Fields(line)
	switch {
	case builtin == "naming":
		memory += pattern.Memory("^(?:" + line + ")$")
	case builtin == "typed" && len(fields) == 3:
		memory += pattern.Memory("^(?:" + fields[2] + ")$")
	}
	return memory
}
