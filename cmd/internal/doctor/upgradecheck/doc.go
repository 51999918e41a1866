// Package upgradecheck finds the steps that the upgrade from the last release needs in a running cluster. 'grove doctor'
// and 'grove member upgrade' run the same checks, from before the first member is upgraded until the confirmation.
//
// A check may use only what the last release answers. If it lacks a fact, it returns an error, and so never passes.
// Each release replaces the checks with its own. The package starts no goroutine.
package upgradecheck
