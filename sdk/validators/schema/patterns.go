package schema

import (
	"fmt"
	"regexp/syntax"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/grove-coordination/grove/sdk/shared/pattern"
	"github.com/grove-coordination/grove/sdk/validators/schema/internal/ecma"
)

// maxECMASize limits the sizes of all patterns of a schema that are not RE2.
const maxECMASize = 200_000

// patternCompiler compiles the patterns of one schema: as RE2 if they are that, and otherwise as ECMAScript.
type patternCompiler struct {
	ecma map[string]*ecma.Regexp
	size int // of those

	// Once the schema is compiled, the library calls compile only for the format regex, and nothing changes any more.
	finished bool
	metered  bool // the format allows ECMAScript; the schemas that need no metering keep their verdicts
}

func (c *patternCompiler) compile(source string) (jsonschema.Regexp, error) {
	if c.finished {
		return nil, c.checkFormat(source)
	}
	plain, err := pattern.Compile(source)
	if err == nil {
		return plain, nil
	}
	if c.ecma[source] != nil {
		return c.ecma[source], nil
	}
	size, err := ecma.Size(source)
	if err != nil {
		return nil, err
	}
	c.size += size
	if c.size > maxECMASize {
		return nil, fmt.Errorf("the regular expressions are longer than %d with their repeats written out: use maxLength", maxECMASize)
	}
	c.ecma[source], err = ecma.Compile(source)
	return c.ecma[source], err
}

// checkFormat checks a text of a document that has the format regex. It compiles nothing.
func (c *patternCompiler) checkFormat(source string) error {
	if _, err := pattern.CheckClasses(source); err != nil {
		return err
	}
	if c.metered {
		return ecma.Check(source)
	}
	_, err := syntax.Parse(source, syntax.Perl)
	return err
}

// PatternMemory estimates the bytes that a compiled schema keeps for a regular expression. It returns 0 for an invalid one.
func PatternMemory(source string) int {
	if memory := pattern.Memory(source); memory > 0 {
		return memory
	}
	return ecma.Memory(source)
}

// sizeOf returns about how many steps a pattern can take for one character, and 0 for nil.
func sizeOf(compiled jsonschema.Regexp) int {
	if compiled == nil {
		return 0
	}
	size, _ := ecma.Size(compiled.String()) // it has been compiled
	return size
}

// matchPrice returns the cost of reading a text, and of matching it with a pattern of a size.
func matchPrice(size int, text string) uint64 {
	return 1 + uint64(1+size)*uint64(1+len(text))/bytesPerStep
}
