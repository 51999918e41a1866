package doctor

import (
	"slices"
	"strings"
)

// These texts describe a rule that the login may not read.
const (
	notYours         = " that this login may not read"
	askAdministrator = "grove doctor, with the login of an administrator"
)

// HasRuleAdvice reports whether the member has a weak rule.
func (p Probe) HasRuleAdvice() bool {
	return slices.ContainsFunc(p.Rules, func(r Rule) bool { return r.Weak != "" })
}

// NameRules gives the weak rules the names and causes that vitals lack for private rules, and in a cluster with spaces. It
// takes them from the admin port's page /validators, which lists the rules that a login may read, and marks the others as
// unreadable.
func (p *Probe) NameRules(readable []Rule) {
	var named []Rule
	for _, r := range readable {
		weak := slices.IndexFunc(p.Rules, func(v Rule) bool { return v.Weak != "" && v.mayBe(r.Name) })
		if r.Weak != "" && !r.Accepted && weak >= 0 {
			p.Rules[weak].Weak = ""
			named = append(named, Rule{Name: r.Name, Weak: r.Weak, Upgradable: r.Upgradable})
		}
	}
	for i := range p.Rules {
		p.Rules[i].Unreadable = p.Rules[i].lacksName()
	}
	p.Rules = append(named, p.Rules...)
}

// lacksName reports whether the server has withheld the rule's name, or all of it but the space.
func (r Rule) lacksName() bool { return r.Name == "" || strings.HasSuffix(r.Name, ":") }

// mayBe reports whether the rule can have a full name.
func (r Rule) mayBe(name string) bool {
	return r.Name == name || r.lacksName() && strings.HasPrefix(name, r.Name)
}
