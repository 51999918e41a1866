package validator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/bundle"
	"github.com/grove-coordination/grove/cmd/internal/rules/modulefile"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/rules/rulefolder"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
)

// fileRule holds a rule from a folder, with the contents of the files that it names.
type fileRule struct {
	rules.Wanted
	file       string
	cases      *caseFile // nil: the rule has none
	casesFile  string
	weaknesses []string // how it checks less than it seems to

	keys map[string]json.RawMessage // that have their value in its file
}

// readFolder returns the rules of a folder. It downloads the modules that have an address.
func readFolder(ctx context.Context, folder string, allowWeak bool) ([]*fileRule, error) {
	found, err := rulefolder.Read(folder)
	if err != nil {
		return nil, err
	}
	all, modules := make([]*fileRule, len(found)), map[string]*rules.Module{}
	for i, f := range found {
		r := &fileRule{file: f.File, casesFile: f.Cases, keys: f.Keys}
		if err := r.load(ctx, f, modules, allowWeak); err != nil {
			return nil, fmt.Errorf("%s: %w", f.File, err)
		}
		all[i] = r
		if f.Cases == "" {
			continue
		}
		if r.cases, err = readCases(f.Cases); err != nil {
			return nil, err
		}
		if r.cases.Rule != nil {
			return nil, fmt.Errorf("%s: remove the key rule: the cases run under the rule in %s", f.Cases, f.File)
		}
	}
	return all, nil
}

// load reads the files that a rule names. Modules has those that other rules have read, by their files or addresses.
func (r *fileRule) load(ctx context.Context, f *rulefolder.Rule, modules map[string]*rules.Module, allowWeak bool) (err error) {
	keys := rules.Edits(maps.Clone(f.Keys))
	if file, named := f.Files["schema"]; named {
		keys["schema"], err = readSchema(file)
	} else if inline := keys["schema"]; inline != nil {
		keys["schema"], err = bundle.Schema(f.File, func(file string) (json.RawMessage, error) {
			if filepath.Base(file) == filepath.Base(f.File) {
				return inline, nil
			}
			return readDocument(file)
		})
	}
	if err != nil {
		return err
	}
	if file, named := f.Files["settings"]; named {
		if keys["settings"], err = readSettings(file); err != nil {
			return err
		}
	}
	if file, named := f.Files["descriptors"]; named {
		keys["descriptors"], err = readDescriptors(file)
		if err != nil {
			return err
		}
	}
	from := f.Files["module"]
	if f.Engine != "" {
		if from, err = modulefile.FindEngine(f.Engine); err != nil {
			return err
		}
	}
	if from != "" {
		if modules[from] == nil {
			code, err := modulefile.Read(ctx, from)
			if err != nil {
				return err
			}
			modules[from] = rules.NewModule(code)
		}
		r.Code, keys["module"] = modules[from], rules.Quote(modules[from].Digest)
	}
	data, err := keys.Apply([]byte("{}"))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(data, &r.Rule); err == nil && r.Kind() == "module" && r.Code == nil {
		return errors.New("the rule needs one of the keys schema, cel, checks, builtin and module")
	}
	if r.Schema != nil && r.CEL != "" {
		return errors.New("beside a schema, write the expression as checks: [{cel: …, message: …}]")
	}
	parsed, err := admit.ParseRule(f.Name, data)
	if err != nil {
		return errors.New(oneLine(strings.TrimPrefix(err.Error(), "rule "+f.Name+": ")))
	}
	r.Named = rules.Named{Name: f.Name, Rule: *parsed}
	v := rules.Vetting{AllowWeak: allowWeak, Edition: parsed.Edition}
	v.Check(&r.Rule)
	r.weaknesses = v.Warnings // they matter only in a rule that changes
	if _, given := keys["strict"]; given {
		if r.Strict = parsed.Strict; !r.Strict {
			_, unlessStrict := r.Weaknesses()
			for _, weakness := range unlessStrict {
				r.weaknesses = append(r.weaknesses, weakness+", because the file turns that check off")
			}
		}
	}
	return nil
}

// refuseWeak returns an error if the rule is weak. It prints the doubts that are no reason to refuse it.
func (r *fileRule) refuseWeak(out *cli.Output) error {
	if err := rules.RefuseWeak(&r.Rule); err != nil {
		return fmt.Errorf("%s: %w; --allow-weak accepts it", r.file, err)
	}
	if strings.Contains(r.Message, "{{") { // that key quotes nothing
		return fmt.Errorf("%s: message: to quote values with {{ }}, write the expression as checks: [{cel: …, message: …}]", r.file)
	}
	for _, warning := range r.weaknesses {
		fmt.Fprintf(out.Stderr, "warning: %s: %s\n", r.file, warning)
	}
	return nil
}

// testFolder runs the cases of all rules, and returns their number. It checks the rules for which isNew reports true as
// a server would, and refuses weak ones. So an installed rule can stay as it is.
func testFolder(ctx context.Context, out *cli.Output, around rehearse.Config, all []*fileRule, isNew func(*fileRule) bool, allowWeak bool) (int, error) {
	defer timeout.Pause(ctx)()
	cases, mismatches := 0, 0
	for _, r := range all {
		list := r.cases
		if isNew(r) && !allowWeak {
			if err := r.refuseWeak(out); err != nil {
				return 0, err
			}
		}
		if !isNew(r) && list == nil {
			continue
		}
		if list == nil {
			list = new(caseFile)
		}
		h, err := newHarness(ctx, rehearse.Anywhere(withRule(around, r.Rule, r.Code)), list)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", r.file, err)
		}
		if isNew(r) {
			h.rule.warnOfSettings(out, r.file+": ")
		}
		lines, err := h.compare(ctx, list)
		if err = errors.Join(err, h.close()); err != nil {
			return 0, fmt.Errorf("%s: %w", r.casesFile, err)
		}
		for _, warning := range h.warnings {
			fmt.Fprintf(out.Stderr, "warning: %s: %s\n", r.casesFile, warning)
		}
		for _, line := range lines {
			fmt.Fprintf(out.Stderr, "%s: %s\n", r.casesFile, line)
		}
		cases, mismatches = cases+len(list.Cases), mismatches+len(lines)
	}
	if mismatches > 0 {
		return 0, fmt.Errorf("%d of %d cases are not as expected", mismatches, cases)
	}
	return cases, nil
}

// errNoRules reports a folder that is empty, or is probably the wrong one.
var errNoRules = errors.New("the folder has no file NAME" + rulefolder.Suffix)
