package expression

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// validationsKey is the keyword under which the schema of a Kubernetes CRD has its expressions.
const validationsKey = "x-kubernetes-validations"

// maxValidationText limits the bytes of the different expressions in a schema, and so the time to compile them.
const maxValidationText = 256 << 10

// validation is a compiled entry of x-kubernetes-validations.
type validation struct {
	program     cel.Program
	branches    branchProgram
	transition  bool // it uses oldSelf
	optionalOld bool
	message     string
	computed    cel.Program // messageExpression; nil: none
	prefix      string      // of the message, for the key reason
	field       string      // fieldPath, as a JSON pointer
}

// reasons has the words for each value of the key reason.
var reasons = map[string]string{
	"": "", "FieldValueInvalid": "", "FieldValueForbidden": "forbidden: ", "FieldValueRequired": "required: ", "FieldValueDuplicate": "duplicate: ",
}

type compileKey struct {
	text   string
	result *cel.Type
}

type compiled struct {
	program  cel.Program
	branches branchProgram
	usesOld  bool
}

func (b *builder) validations(value any, place string, tracked bool) (list []*validation, err error) {
	entries, ok := value.([]any)
	if !ok {
		return nil, fmt.Errorf("%s: it must be a list", place)
	}
	for i, entry := range entries {
		v, err := b.validation(entry, tracked)
		if err != nil {
			return nil, fmt.Errorf("%s/%d: %w", place, i, err)
		}
		list = append(list, v)
	}
	return list, nil
}

func (b *builder) validation(entry any, tracked bool) (*validation, error) {
	keys, _ := entry.(map[string]any)
	texts, v := make(map[string]string), new(validation)
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		var ok bool
		switch key {
		case "rule", "message", "messageExpression", "reason", "fieldPath":
			texts[key], ok = keys[key].(string)
		case "optionalOldSelf":
			v.optionalOld, ok = keys[key].(bool)
		default:
			return nil, fmt.Errorf("%.40q is none of rule, message, messageExpression, reason, fieldPath, optionalOldSelf", key)
		}
		if !ok {
			return nil, fmt.Errorf("%s has the wrong type", key)
		}
	}
	if strings.TrimSpace(texts["rule"]) == "" {
		return nil, errors.New("it needs the key rule")
	}
	rule, err := b.compile(texts["rule"], cel.BoolType, b.fuel)
	if err != nil {
		return nil, fmt.Errorf("rule: %w", err)
	}
	v.program, v.transition, v.message = rule.program, rule.usesOld, cmp.Or(texts["message"], "must satisfy "+oneLine(texts["rule"]))
	v.branches = rule.branches
	if text := texts["messageExpression"]; text != "" {
		message, err := b.compile(text, cel.StringType, messageFuel)
		if v.computed = message.program; err != nil {
			return nil, fmt.Errorf("messageExpression: %w", err)
		}
	}
	var known bool
	switch v.prefix, known = reasons[texts["reason"]]; {
	case !known:
		return nil, fmt.Errorf("reason: %.40q is none of FieldValueInvalid, FieldValueForbidden, FieldValueRequired, FieldValueDuplicate", texts["reason"])
	case v.transition && !tracked:
		return nil, errors.New("oldSelf has no value in this list: give it x-kubernetes-list-type: map and x-kubernetes-list-map-keys")
	case v.optionalOld && !v.transition:
		return nil, errors.New("optionalOldSelf needs a rule that uses oldSelf")
	}
	v.field, err = fieldPointer(texts["fieldPath"])
	return v, err
}

func (b *builder) compile(text string, result *cel.Type, fuel uint64) (c compiled, err error) {
	if c, known := b.compiled[compileKey{text, result}]; known {
		return c, nil
	}
	if b.text += len(text); b.text > maxValidationText {
		return c, fmt.Errorf("the expressions of the schema have more than %d KiB together", maxValidationText>>10)
	}
	s, err := kubernetes.check(text, result)
	if err != nil {
		return c, err
	}
	c.usesOld, b.readsOld = s.uses["oldSelf"], b.readsOld || s.uses["oldSelf"]
	c.program, err = s.plan(fuel, unescapeFields)
	c.branches = s.planBranches(fuel, unescapeFields)
	b.compiled[compileKey{text, result}] = c
	return c, err
}

var fieldStep = regexp.MustCompile(`^(?:\.([^.\[\]']+)|\['([^']*)'\])`)

// fieldPointer returns a fieldPath, such as .a['b.c'], as a JSON pointer.
func fieldPointer(path string) (pointer string, err error) {
	for rest := path; rest != ""; {
		parts := fieldStep.FindStringSubmatch(rest)
		if parts == nil {
			return "", fmt.Errorf("fieldPath: %.60q must consist of .NAME and ['NAME']", path)
		}
		pointer, rest = pointer+step(parts[1]+parts[2]), rest[len(parts[0]):]
	}
	return pointer, nil
}

// Kubernetes spells the names of fields so that CEL can parse them.
var (
	fieldEscapes = strings.NewReplacer("__underscores__", "__", "__dot__", ".", "__dash__", "-", "__slash__", "/")
	escapedWord  = regexp.MustCompile(`^__(true|false|null|in|as|break|const|continue|else|for|function|if|import|let|loop|package|` +
		`namespace|return|var|void|while)__$`)
)

// unescapeFields makes an expression select the fields by their real names.
func unescapeFields(tree *ast.AST) {
	factory := ast.NewExprFactory()
	real := func(name string) string { return fieldEscapes.Replace(escapedWord.ReplaceAllString(name, "$1")) }
	ast.PostOrderVisit(tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		switch selected := e.AsSelect(); {
		case e.Kind() == ast.SelectKind && selected.IsTestOnly():
			e.SetKindCase(factory.NewPresenceTest(e.ID(), selected.Operand(), real(selected.FieldName())))
		case e.Kind() == ast.SelectKind:
			e.SetKindCase(factory.NewSelect(e.ID(), selected.Operand(), real(selected.FieldName())))
		case e.AsCall().FunctionName() == operators.OptSelect:
			name := e.AsCall().Args()[1]
			name.SetKindCase(factory.NewLiteral(name.ID(), types.String(real(text(name.AsLiteral())))))
		}
	}))
}
