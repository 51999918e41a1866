// Package lint has the house rules as tests: which package may import which, and what every file must look like. It exports
// nothing.
package lint
