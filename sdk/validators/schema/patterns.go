package schema

import (
	"fmt"
	"regexp"

	"github.com/santhosh-tekuri/jsonschema/v6"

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

func (c *patternCompiler) compile(pattern string) (jsonschema.Regexp, error) {
	if c.metered {
		return nil, ecma.Check(pattern)
	}
	plain, err := regexp.Compile(pattern)
	if err == nil || c.finished {
		return plain, err
	}
	if c.ecma[pattern] != nil {
		return c.ecma[pattern], nil
	}
	size, err := ecma.Size(pattern)
	if err != nil {
		return nil, err
	}
	c.size += size
	if c.size > maxECMASize {
		return nil, fmt.Errorf("the regular expressions are longer than %d with their repeats written out: use maxLength", maxECMASize)
	}
	c.ecma[pattern], err = ecma.Compile(pattern)
	return c.ecma[pattern], err
}

// sizeOf returns about how many steps a pattern can take for one character, and 0 for nil.
func sizeOf(pattern jsonschema.Regexp) int {
	if pattern == nil {
		return 0
	}
	size, _ := ecma.Size(pattern.String()) // it has been compiled
	return size
}

// matchPrice returns the cost of reading a text, and of matching it with a pattern of a size.
func matchPrice(size int, text string) uint64 {
	return 1 + uint64(1+size)*uint64(1+len(text))/bytesPerStep
}
