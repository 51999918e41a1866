package wasm

import (
	"bytes"
	"encoding/binary"
	"regexp"
	"slices"
	"strconv"
)

const (
	maxNames  = mib // bytes of the names of a module's functions; a module with more counts as one without names
	maxName   = 100 // bytes of one name in a trace
	maxFrames = 8   // functions in a trace
)

// symbols holds the names of a module's functions, as the section "name" encodes them. Metering drops that section, and
// keeps the indices of the functions.
type symbols []byte

// symbolsOf returns the names in a module that [fuel.Rewrite] has accepted. It returns nil if they are missing or malformed.
func symbolsOf(module []byte) symbols {
	const header, customSection, functionNames = 8, 0, 1
	for id, section := range entries(module[header:]) {
		parts, isNames := bytes.CutPrefix(section, []byte("\x04name"))
		if id != customSection || !isNames {
			continue
		}
		for id, part := range entries(parts) {
			if _, size := binary.Uvarint(part); id == functionNames && size > 0 && len(part) <= maxNames {
				return bytes.Clone(part[size:])
			}
		}
	}
	return nil
}

// entries yields pairs of a number and a counted string of bytes, until the data ends or is malformed.
func entries(data []byte) func(yield func(uint64, []byte) bool) {
	return func(yield func(uint64, []byte) bool) {
		for {
			id, first := binary.Uvarint(data)
			size, second := binary.Uvarint(data[max(first, 0):])
			if first <= 0 || second <= 0 || size > uint64(len(data)-first-second) {
				return
			}
			data = data[first+second:]
			if !yield(id, data[:size]) {
				return
			}
			data = data[size:]
		}
	}
}

// frameLine matches a function in the engine's description of a trap.
var frameLine = regexp.MustCompile(`(?m)^\t\.\$(\d+)\(`)

// stack returns a line for each function with a name that was running at a trap, the innermost first.
func (n symbols) stack(trap error) []string {
	var frames []uint64
	for _, match := range frameLine.FindAllStringSubmatch(trap.Error(), maxFrames) {
		index, _ := strconv.ParseUint(match[1], 10, 64)
		frames = append(frames, index)
	}
	lines := make([]string, len(frames))
	for index, name := range entries(n) {
		for i := range frames {
			if frames[i] == index && lines[i] == "" {
				lines[i] = "in " + oneLine(string(name), maxName)
			}
		}
	}
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" })
}
