package expression

import (
	"regexp"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
)

// nameFormat describes a kind of name in Kubernetes.
type nameFormat struct {
	name string
	fits func(text string) bool
}

// matching returns the test for a name of limited length.
func matching(longest int, pattern string) func(string) bool {
	re := regexp.MustCompile(pattern)
	return func(text string) bool { return len(text) <= longest && re.MatchString(text) }
}

// formatFunctions declares format.NAME().validate(TEXT), which has no value for a right text, and otherwise a list of
// faults.
func formatFunctions() []cel.EnvOption {
	const label = `[a-z0-9]([-a-z0-9]*[a-z0-9])?`
	kind := types.NewOpaqueType("Format")
	list := []cel.EnvOption{method("validate", "format_validate", func(args ...ref.Val) ref.Val {
		f, s := args[0].Value().(*nameFormat), text(args[1])
		if f.fits(s) {
			return types.OptionalNone
		}
		return types.OptionalOf(types.NewStringList(types.DefaultTypeAdapter, []string{"must be a " + f.name}))
	}, cel.OptionalType(cel.ListType(cel.StringType)), kind, cel.StringType)}
	const subdomain, value = label + `(\.` + label + `)*`, `[A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?`
	formats := []*nameFormat{
		{"dns1123Label", matching(63, `^`+label+`$`)},
		{"dns1123Subdomain", matching(253, `^`+subdomain+`$`)},
		{"dns1035Label", matching(63, `^[a-z]([-a-z0-9]*[a-z0-9])?$`)},
		{"labelValue", matching(63, `^(`+value+`)?$`)},
		{"qualifiedName", matching(253+1+63, `^(`+subdomain+`/)?`+value+`$`)},
	}
	for _, f := range formats[:3] { // a prefix may end with a dash
		formats = append(formats, &nameFormat{f.name + "Prefix", func(s string) bool {
			return f.fits(s) || len(s) > 1 && strings.HasSuffix(s, "-") && f.fits(s[:len(s)-1]+"a")
		}})
	}
	for _, name := range []string{"uri", "uuid", "byte", "date", "datetime"} {
		formats = append(formats, &nameFormat{name, func(s string) bool { return strfmt.Default.Validates(name, s) }})
	}
	for _, f := range formats {
		list = append(list, cel.Function("format."+f.name,
			cel.Overload("format_"+f.name, nil, kind, cel.FunctionBinding(func(...ref.Val) ref.Val { return opaque{kind, f} }))))
	}
	return list
}
