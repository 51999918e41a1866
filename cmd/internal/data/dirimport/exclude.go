package dirimport

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// pattern is a parsed line in the syntax of .gitignore.
type pattern struct {
	parts    []string // each is ** or a pattern of path.Match
	onlyDirs bool
	includes bool // the line begins with !
}

// exclusions lists the patterns of --exclude. The last matching pattern decides.
type exclusions []pattern

// parseExclusions parses patterns that are relative to dir.
func parseExclusions(dir string, texts []string) (list exclusions, err error) {
	prefix := filepath.ToSlash(filepath.Clean(dir)) + "/"
	for _, text := range texts {
		p, err := parsePattern(text)
		// Completion in a shell gives a path that begins with dir. It would match nothing, and the file would be published.
		if rest, ok := strings.CutPrefix(strings.TrimPrefix(text, "./"), prefix); ok && rest != "" {
			if _, missing := os.Lstat(filepath.Join(dir, prefix)); missing != nil {
				err = fmt.Errorf("a pattern is relative to %s, so write %q", prefix, "/"+rest)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("--exclude %q: %w", text, err)
		}
		list = append(list, p)
	}
	return list, nil
}

func parsePattern(text string) (p pattern, err error) {
	text, p.includes = strings.CutPrefix(text, "!")
	text, p.onlyDirs = strings.CutSuffix(text, "/")
	if !strings.Contains(text, "/") {
		text = "**/" + text
	}
	text = strings.TrimPrefix(strings.TrimPrefix(text, "./"), "/")
	for part := range strings.SplitSeq(text, "/") {
		if part == "" || part == "." || part == ".." {
			return p, errors.New("the pattern names nothing inside the directory")
		}
		part = strings.NewReplacer(`\[`, `\[`, "[!", "[^").Replace(part)
		if _, err := path.Match(part, ""); err != nil || strings.Contains(part, "[[:") {
			return p, errors.New("the pattern has a wrong or unsupported [ ] or \\")
		}
		p.parts = append(p.parts, part)
	}
	if p.parts[len(p.parts)-1] == "**" { // a/** matches what is inside a, and not a
		p.parts = append(p.parts, "*")
	}
	return p, nil
}

// match reports whether a path relative to the source, with slashes, is excluded. It ignores the path's parents.
func (e exclusions) match(relative string, isDir bool) bool {
	for _, p := range slices.Backward(e) {
		if (isDir || !p.onlyDirs) && matchParts(p.parts, strings.Split(relative, "/")) {
			return !p.includes
		}
	}
	return false
}

// matchParts returns only to the latest ** after a mismatch, so its cost is at most the product of the lengths.
func matchParts(parts, names []string) bool {
	star, resume := -1, 0
	p := 0
	for n := 0; n < len(names); {
		matches := false
		if p < len(parts) {
			matches, _ = path.Match(parts[p], names[n])
		}
		switch {
		case p < len(parts) && parts[p] == "**":
			star, resume, p = p, n, p+1
		case matches:
			p, n = p+1, n+1
		case star < 0:
			return false
		default:
			resume++
			p, n = star+1, resume
		}
	}
	return p == len(parts)
}
