package expression

import "cel.dev/cel-go/cel"

// Usage says what some expressions look at.
type Usage struct {
	NonObjects bool // [Config.Objects] changes their meaning
	Parsed     bool // the data of the operation as a value, which depends on its format
}

// UsageOf compiles some expressions, and returns what they look at. It skips an expression with a mistake.
func UsageOf(texts []string) (u Usage) {
	for _, text := range texts {
		s, err := level4.check(text, cel.BoolType)
		if err != nil {
			s, err = level3.check(text, cel.BoolType)
		}
		if err != nil {
			continue
		}
		u.NonObjects = u.NonObjects || len(findObjects(s.checked.NativeRep())) > 0
		u.Parsed = u.Parsed || s.usesAny("new", "old")
	}
	return u
}
