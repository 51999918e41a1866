package shell

import "strings"

// Excerpt returns a failed command's output as one line. Beyond limit bytes it leaves out the middle, because Python prints
// the error behind the stack trace, and other runtimes before it.
func Excerpt(output string, limit int) string {
	line := strings.Join(strings.Fields(output), " ")
	if len(line) > limit {
		line = line[:limit/2] + " … " + line[len(line)-limit/2:]
	}
	return strings.ToValidUTF8(line, "")
}
