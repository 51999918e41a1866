// Package rulefolder reads and writes a folder of rules, for grove validator apply and export.
//
// A rule is the file NAME.rule.yaml, anywhere below the folder, with the keys of the rule's JSON. The keys schema, settings,
// descriptors and module name other files, relative to it. NAME.cases.yaml beside it has its test cases. The package takes
// the other keys from admit.Rule and does not interpret them.
//
// The package uses no server, prints nothing and starts no goroutines.
package rulefolder
