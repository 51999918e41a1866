package expression

// Check is one of several expressions of a rule.
type Check struct {
	CEL     string
	Message string // {{ EXPRESSION }} quotes a value; "": the expression itself
	Warn    bool   // the reason is a warning
}
