package expression

import (
	"regexp"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// nameFormat describes a kind of name in Kubernetes.
type nameFormat struct {
	name    string
	longest int
	pattern *regexp.Regexp
}

// formatFunctions declares format.NAME().validate(TEXT), which has no value for a right text, and otherwise a list of
// faults.
func formatFunctions() []cel.EnvOption {
	const label = `[a-z0-9]([-a-z0-9]*[a-z0-9])?`
	kind := types.NewOpaqueType("Format")
	list := []cel.EnvOption{method("validate", "format_validate", func(args ...ref.Val) ref.Val {
		f, s := args[0].Value().(*nameFormat), text(args[1])
		if len(s) <= f.longest && f.pattern.MatchString(s) {
			return types.OptionalNone
		}
		return types.OptionalOf(types.NewStringList(types.DefaultTypeAdapter, []string{"must be a " + f.name}))
	}, cel.OptionalType(cel.ListType(cel.StringType)), kind, cel.StringType)}
	for _, f := range []*nameFormat{
		{"dns1123Label", 63, regexp.MustCompile(`^` + label + `$`)},
		{"dns1123Subdomain", 253, regexp.MustCompile(`^` + label + `(\.` + label + `)*$`)},
		{"dns1035Label", 63, regexp.MustCompile(`^[a-z]([-a-z0-9]*[a-z0-9])?$`)},
		{"labelValue", 63, regexp.MustCompile(`^([A-Za-z0-9]([-\w.]*[A-Za-z0-9])?)?$`)},
	} {
		list = append(list, cel.Function("format."+f.name,
			cel.Overload("format_"+f.name, nil, kind, cel.FunctionBinding(func(...ref.Val) ref.Val { return opaque{kind, f} }))))
	}
	return list
}
