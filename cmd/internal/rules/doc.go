// Package rules reads and writes the rules and modules below /grove, for 'grove validator' and the HTTP API. It sends
// ordinary requests, so permissions apply. It does not check the writes of clients: core/admit does that in each server.
//
// Every write of a rule is a [Plan], which one transaction carries out:
//
//   - [NewPlan] compares all rules of a space with the wanted ones. [Plan.Apply] fails if another client has changed any.
//   - [Install], [Upgrade], [Add] and [Edit] make a plan of one rule, which depends on no other rule.
//
// The node of a rule also holds the rule before it, for [Rollback]. [Vetting] finds the weaknesses of a rule.
//
// The packages below this one read folders of rules, schemas and modules, and try a rule before it is installed.
package rules
