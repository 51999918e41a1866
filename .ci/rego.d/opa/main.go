// Command opa prints what OPA decides about documents, by the conventions of Conftest: opa POLICY <DOCUMENTS
//
// POLICY is a file or a directory. Each line of the input is a document in JSON. Each line of the output is a verdict: admit,
// warn, deny, or error if OPA cannot evaluate the policy. The program is a separate module, so Grove does not depend on OPA.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/open-policy-agent/opa/v1/ast"
	"github.com/open-policy-agent/opa/v1/loader"
	"github.com/open-policy-agent/opa/v1/rego"
)

// checkName matches the names of the rules that Conftest evaluates.
var checkName = regexp.MustCompile(`^(deny|violation|warn)(_[a-zA-Z0-9]+)*$`)

// check is a rule that gives messages.
type check struct {
	verdict             string // if the rule has a message
	messages, exception rego.PreparedEvalQuery
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: opa POLICY <DOCUMENTS")
	}
	checks, err := load(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	documents := json.NewDecoder(os.Stdin)
	documents.UseNumber()
	for documents.More() {
		var document any
		if err := documents.Decode(&document); err != nil {
			log.Fatal(err)
		}
		fmt.Println(decide(checks, document))
	}
}

// load compiles a policy in Rego v1, or else in v0, and returns its checks.
func load(policy string) (map[string]check, error) {
	isTest := loader.GlobExcludeName("*_test.rego", 0)
	files, err := loader.NewFileLoader().Filtered([]string{policy}, isTest)
	if err != nil {
		files, err = loader.NewFileLoader().WithRegoVersion(ast.RegoV0).Filtered([]string{policy}, isTest)
	}
	if err != nil {
		return nil, err
	}
	compiler := ast.NewCompiler()
	if compiler.Compile(files.ParsedModules()); compiler.Failed() {
		return nil, compiler.Errors
	}
	store, err := files.Store()
	if err != nil {
		return nil, err
	}
	prepare := func(format string, args ...any) (rego.PreparedEvalQuery, error) {
		query := rego.Query(fmt.Sprintf(format, args...))
		return rego.New(rego.Compiler(compiler), rego.Store(store), query).PrepareForEval(context.Background())
	}
	checks := map[string]check{}
	for _, module := range compiler.Modules {
		for _, rule := range module.Rules {
			name := rule.Head.Ref()[0].String()
			if !checkName.MatchString(name) {
				continue
			}
			c := check{verdict: "deny"}
			kind, suffix, _ := strings.Cut(name, "_")
			if kind == "warn" {
				c.verdict = "warn"
			}
			if c.messages, err = prepare("%s.%s", module.Package.Path, name); err != nil {
				return nil, err
			}
			if c.exception, err = prepare("%s.exception[_][_] = %q", module.Package.Path, suffix); err != nil {
				return nil, err
			}
			checks[module.Package.Path.String()+"."+name] = c
		}
	}
	return checks, nil
}

// decide returns the gravest verdict of all checks.
func decide(checks map[string]check, document any) string {
	verdicts := []string{"admit", "warn", "deny"}
	gravest := 0
	for _, c := range checks {
		exceptions, err := c.exception.Eval(context.Background(), rego.EvalInput(document))
		if err != nil {
			return "error"
		}
		messages, err := c.messages.Eval(context.Background(), rego.EvalInput(document))
		if err != nil {
			return "error"
		}
		if hasMessages(messages) && len(exceptions) == 0 {
			gravest = max(gravest, slices.Index(verdicts, c.verdict))
		}
	}
	return verdicts[gravest]
}

// hasMessages reports whether a rule's value is a set or a list with items. Conftest ignores other values.
func hasMessages(results rego.ResultSet) bool {
	items, _ := rego.ResultValue[[]any](results)
	return len(items) > 0
}
