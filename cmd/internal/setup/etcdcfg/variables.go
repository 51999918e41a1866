package etcdcfg

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

var (
	assignment = regexp.MustCompile(`^(?:export[ \t\x{A0}]+)?([A-Za-z_]\w*)[ \t\x{A0}]*=`)
	// noAssignment matches the comments of systemd and a shell, and the commands that only export variables.
	noAssignment = regexp.MustCompile(`^($|[#;]|set [-+]\w+$|export[ \t\w]*$)`)
	reference    = regexp.MustCompile(`^\$(?:(\w+)|\{(\w+)\})`)
)

// parseVariables reads lines NAME=VALUE. It accepts the forms of both systemd's EnvironmentFile and a shell.
func parseVariables(file, text string) (entries []*entry, err error) {
	earlier := map[string]*entry{}
	for number := 1; text != ""; {
		where := fmt.Sprintf("%s:%d", file, number)
		line, rest, _ := strings.Cut(text, "\n")
		match := assignment.FindStringSubmatch(textfile.Trim(line))
		switch {
		case match != nil:
			e := &entry{where: where, key: match[1]}
			rest, err = scanValue(e, text[strings.IndexByte(text, '=')+1:], earlier)
			if err != nil {
				return nil, e.errorf("%v", err)
			}
			earlier[e.key] = e
			entries = append(entries, meaningOf(e)...)
		case !noAssignment.MatchString(textfile.Trim(line)):
			return nil, fmt.Errorf("%s: the line is neither NAME=VALUE nor a comment", where)
		}
		number += strings.Count(text[:len(text)-len(rest)], "\n")
		text = rest
	}
	return entries, nil
}

// scanValue reads the value at the start of text into e, and returns the lines after it. It replaces references to earlier
// variables of the file.
func scanValue(e *entry, text string, earlier map[string]*entry) (rest string, err error) {
	var value strings.Builder
	var quote byte
	i := 0
	for ; i < len(text) && (quote != 0 || text[i] != '\n'); i++ {
		switch c := text[i]; {
		case quote != 0 && c == quote:
			quote = 0
		case quote == '\'':
			value.WriteByte(c)
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote == 0 && c == '#' && i > 0 && (text[i-1] == ' ' || text[i-1] == '\t'):
			comment, _, _ := strings.Cut(text[i:], "\n")
			i += len(comment) - 1
		case c == '\\' && i+1 < len(text) && (quote == 0 || strings.IndexByte("\"\\$`\n", text[i+1]) >= 0):
			i++
			if text[i] != '\n' {
				value.WriteByte(text[i])
			}
		case c == '$' || c == '`':
			match := reference.FindStringSubmatch(text[i:])
			if match == nil || earlier[match[1]+match[2]] == nil {
				e.needsShell = true
				value.WriteByte(c)
				continue
			}
			named := earlier[match[1]+match[2]]
			e.needsShell = e.needsShell || named.needsShell
			value.WriteString(named.value)
			i += len(match[0]) - 1
		default:
			value.WriteByte(c)
		}
		if value.Len() > maxValue {
			return "", fmt.Errorf("the value is longer than %d KiB", maxValue>>10)
		}
	}
	e.value = textfile.Trim(value.String())
	switch {
	case quote != 0 || swallowedLine.MatchString(e.value):
		return "", errors.New("the value has no closing quote")
	case strings.IndexAny(e.value, "“”„‘’«") == 0:
		return "", errors.New(`the value has typographic quotes: write " or '`)
	}
	return strings.TrimPrefix(text[i:], "\n"), nil
}

// maxValue is Linux's limit for a variable. Without a limit, references could double a value in each line.
const maxValue = 128 << 10

// swallowedLine matches a value that has run into the next assignment.
var swallowedLine = regexp.MustCompile(`\n[#\s]*(export\s+)?ETCD_\w+=`)

// meaningOf returns the entries that a variable stands for.
func meaningOf(e *entry) []*entry {
	name, isEtcds := strings.CutPrefix(e.key, "ETCD_")
	switch {
	case e.key == "DAEMON_ARGS" || e.key == "ETCD_OPTS" || e.key == "ETCD_ARGS":
		return splitFlags(e)
	case strings.HasPrefix(e.key, "GO"):
		e.ignored = "this is a variable of Go, which counts only in the environment of 'grove serve'"
	case !isEtcds || name != strings.ToUpper(name):
		e.ignored = "etcd does not read this variable"
	default:
		e.flag = strings.ReplaceAll(strings.ToLower(name), "_", "-")
	}
	return []*entry{e}
}

// splitFlags returns an entry for each flag in a variable with etcd's command line.
func splitFlags(line *entry) (entries []*entry) {
	words := strings.Fields(line.value)
	for i := 0; i < len(words); i++ {
		e := &entry{where: line.where, key: line.key, ignored: "it has a word that is no flag"}
		if strings.HasPrefix(words[i], "-") {
			key, value, hasValue := strings.Cut(words[i], "=")
			if !hasValue {
				value = "true"
			}
			if !hasValue && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
				i++
				value = words[i]
			}
			e = &entry{where: line.where, key: key, flag: strings.TrimLeft(key, "-"), value: strings.Trim(value, `"'`)}
			e.needsShell = line.needsShell && strings.ContainsAny(value, "$`")
		} else {
			e.value = words[i]
		}
		entries = append(entries, e)
	}
	return entries
}
