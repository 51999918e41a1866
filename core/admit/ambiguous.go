package admit

// AmbiguousYAML begins the reason of a warning about data that other YAML readers see differently than the rule. The warning
// is no part of the rule's verdict.
const AmbiguousYAML = "ambiguous YAML: "

// WarnOfAmbiguity is Warn for ambiguous YAML. A validator calls it last, so that its own warnings come first.
func (c *call) WarnOfAmbiguity(op int, description string) {
	next := len(c.remarks)
	c.Warn(op, AmbiguousYAML+description)
	if next < len(c.remarks) {
		c.remarks[next].ambiguity = true
	}
}

// ambiguitiesLast orders warnings so that those about ambiguous YAML displace no warning of a later rule.
func ambiguitiesLast(a, b warning) int {
	switch {
	case a.ambiguity == b.ambiguity:
		return 0
	case a.ambiguity:
		return 1
	}
	return -1
}
