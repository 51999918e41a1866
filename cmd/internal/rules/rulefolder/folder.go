package rulefolder

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// Suffix follows the name of a rule in the name of its file.
const Suffix = ".rule.yaml"

const (
	maxFiles   = 100_000 // in a folder and below it
	maxSniffed = 2 << 20 // bytes of a file that may be a misnamed rule
)

// fileName splits the name of a rule's file, or of its cases, into the rule's name, the kind, and a suffix such as .bak.
var fileName = regexp.MustCompile(`(?i)^(.+)\.(rule|cases)\.ya?ml(.*)$`)

// Read returns the rules in a folder and below it, in the order of their names. It skips hidden files and folders. A file
// that looks like a rule or like test cases, and would have no effect, is an error.
func Read(folder string) ([]*Rule, error) {
	files, err := list(folder, map[string]bool{}, nil)
	if err != nil {
		return nil, err
	}
	var rules []*Rule
	var others []string
	for _, file := range files {
		parts := fileName.FindStringSubmatch(filepath.Base(file))
		if parts == nil || !strings.EqualFold(parts[2], "rule") || parts[3] != "" {
			others = append(others, file)
			continue
		}
		if twin := find(rules, parts[1]); twin != nil {
			return nil, fmt.Errorf("%s and %s are both the rule %s", twin.File, file, twin.Name)
		}
		r, err := readRule(parts[1], file)
		if err != nil {
			return nil, err
		}
		rules = append(rules, r)
	}
	for _, file := range others {
		if err := assign(rules, file); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	slices.SortFunc(rules, func(a, b *Rule) int { return cmp.Compare(a.Name, b.Name) })
	return rules, nil
}

// list appends the files below a folder. It follows links, and enters no folder twice.
func list(folder string, seen map[string]bool, files []string) ([]string, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	target, err := filepath.Abs(folder)
	if err == nil {
		target, err = filepath.EvalSymlinks(target)
	}
	if err != nil || seen[target] {
		return files, err
	}
	seen[target] = true
	for _, entry := range entries {
		file := filepath.Join(folder, entry.Name())
		switch info, err := os.Stat(file); {
		case isHidden(entry):
		case len(files) >= maxFiles:
			return nil, fmt.Errorf("%s: there are more than %d files: name a directory that has only rules", folder, maxFiles)
		case err != nil:
			return nil, err
		case info.IsDir():
			if files, err = list(file, seen, files); err != nil {
				return nil, err
			}
		case info.Mode().IsRegular():
			files = append(files, file)
		}
	}
	return files, nil
}

func isHidden(entry os.DirEntry) bool { return strings.HasPrefix(entry.Name(), ".") }

func find(rules []*Rule, name string) *Rule {
	if i := slices.IndexFunc(rules, func(r *Rule) bool { return r.Name == name }); i >= 0 {
		return rules[i]
	}
	return nil
}

// assign gives a file of test cases to its rule. It refuses a file that only seems to have an effect.
func assign(rules []*Rule, file string) error {
	if slices.ContainsFunc(rules, func(r *Rule) bool {
		return r.Files["schema"] == file || r.Files["settings"] == file || r.Files["descriptors"] == file
	}) {
		return nil
	}
	parts := fileName.FindStringSubmatch(filepath.Base(file))
	if parts == nil {
		return sniff(file)
	}
	r := find(rules, parts[1])
	switch {
	case parts[3] != "":
		if _, err := os.Stat(strings.TrimSuffix(file, parts[3])); err != nil { // otherwise it is an editor's copy
			return fmt.Errorf("the name must end before %q: rename the file, or move it out of the directory", parts[3])
		}
	case r == nil:
		return fmt.Errorf("there is no rule %s for these cases", parts[1]+Suffix)
	case r.Cases != "":
		return fmt.Errorf("the rule %s already has its cases in %s", r.Name, r.Cases)
	default:
		r.Cases = file
	}
	return nil
}

// sniff returns an error if a file with another name has the content of a rule or of test cases.
func sniff(file string) error {
	name := strings.ToLower(filepath.Base(file))
	keys := map[string]yaml.Node{}
	if info, err := os.Stat(file); err == nil && info.Size() <= maxSniffed &&
		slices.Contains([]string{"", ".yaml", ".yml", ".json", ".txt", ".rule"}, filepath.Ext(name)) {
		text, _ := textfile.Read(file) // a file that is no text, or no YAML, has no keys
		if document, err := parse.YAMLDocument(text); err == nil && document != nil {
			_ = document.Decode(&keys)
		}
	}
	has := func(key string) bool { return keys[key].Kind != 0 }
	switch {
	case strings.Contains(name, ".rule."), keys["paths"].Kind == yaml.SequenceNode,
		(has("paths") || has("path")) && slices.ContainsFunc([]string{"schema", "cel", "checks", "builtin", "module"}, has):
		return fmt.Errorf("the file looks like a rule: name it NAME%s, or move it out of the directory", Suffix)
	case keys["cases"].Kind == yaml.SequenceNode && !has("rule"): // with that key it belongs to the source of a module
		return fmt.Errorf("the file looks like test cases: name it NAME.cases.yaml, after its rule NAME%s", Suffix)
	}
	return nil
}
