package doctor

// checkEditions reports each rule whose verdicts the newest edition would change, once for all members.
// That is advice and no warning: the rule works as it was installed, and may be right only in edition 1.
func checkEditions(found *Findings, probes []Probe) {
	seen := map[Rule]bool{}
	for i := range probes {
		for _, rule := range probes[i].Rules {
			key := Rule{Name: rule.Name, KeepsEdition: rule.KeepsEdition} // a module must not hide another rule without a name
			if rule.Outdated != "" && !seen[key] {
				seen[key] = true
				reportEdition(found, rule)
			}
		}
	}
}

func reportEdition(found *Findings, rule Rule) {
	name, _ := rule.describe()
	help := "grove validator upgrade " + rule.Name + " --edition 2"
	switch {
	case rule.Unreadable:
		name, help = name+notYours, askAdministrator
	case rule.lacksName():
		help = "grove validator status, then grove validator upgrade NAME --edition 2"
	}
	text := name + " has the earlier semantics of rules (edition 1), and so " + rule.Outdated
	switch {
	case rule.KeepsEdition:
		found.ok("validators", "%s; only if its module is written for the current semantics ('grove manual validator-reference'), run: %s",
			text, help)
	case rule.Updatable:
		found.ok("validators", "%s; keep it if you rely on that, as an allow-list of directories does; otherwise run: %s", text, help)
	default:
		found.ok("validators", "%s; after 'grove member upgrade', run: %s", text, help)
	}
}
