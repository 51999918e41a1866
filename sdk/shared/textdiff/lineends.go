package textdiff

import "strings"

// explainLineEnds adds a remark to the header of each hunk that converts line ends, because its old and new lines look the
// same. Programs that read the unified format ignore the text after a header.
func explainLineEnds(diff string) string {
	if !strings.Contains(diff, "\r\n") {
		return diff
	}
	const hunkStart = "\n@@ "
	head, hunks, _ := strings.Cut(diff, hunkStart)
	var out strings.Builder
	out.Grow(len(diff))
	out.WriteString(head)
	for hunk := range strings.SplitSeq(strings.TrimSuffix(hunks, "\n"), hunkStart) {
		header, lines, _ := strings.Cut(hunk, "\n")
		out.WriteString(hunkStart + header + remarkOn(lines) + "\n")
		out.WriteString(lines)
	}
	out.WriteByte('\n')
	return out.String()
}

// remarkOn says how the lines of a hunk convert line ends, or returns "".
func remarkOn(lines string) string {
	lf, crlf := 0, 0 // the added lines less the deleted lines
	last := 0        // what the last line has added to lf
	for line := range strings.SplitSeq(lines, "\n") {
		count := 0
		if strings.HasPrefix(line, "+") {
			count = 1
		} else if strings.HasPrefix(line, "-") {
			count = -1
		}
		switch {
		case strings.HasPrefix(line, `\`): // the last line has no end
			lf -= last
		case strings.HasSuffix(line, "\r"):
			crlf += count
			last = 0
		default:
			lf += count
			last = count
		}
	}
	switch {
	case lf < 0 && crlf > 0:
		return " line ends change from LF to CRLF"
	case lf > 0 && crlf < 0:
		return " line ends change from CRLF to LF"
	}
	return ""
}
