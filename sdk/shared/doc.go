// Package shared has, below it, the code that Grove's own parts share. Programs should not import those packages, because
// any release can change them.
package shared
