package doctor

import "strings"

// checkEditions reports each rule whose verdicts the newest edition would change, once for all members.
// Below feature level 6 that is no warning: nobody can mend it yet, and a rolling upgrade may wait for the status 0.
func checkEditions(found *Findings, probes []Probe) {
	seen := map[string]bool{}
	for i := range probes {
		for _, rule := range probes[i].Rules {
			if rule.Outdated == "" || seen[rule.Name] {
				continue
			}
			seen[rule.Name] = true
			help := "grove validator upgrade " + rule.Name
			if rule.Name == "" || strings.HasSuffix(rule.Name, ":") {
				help = "grove validator status, then grove validator upgrade NAME"
			}
			name, _ := rule.describe()
			help += " --edition 2"
			if rule.Updatable {
				found.warn("validators", help, "%s has edition 1, and so %s", name, rule.Outdated)
			} else {
				found.ok("validators", "%s has edition 1, and so %s; at feature level 6, run: %s", name, rule.Outdated, help)
			}
		}
	}
}
