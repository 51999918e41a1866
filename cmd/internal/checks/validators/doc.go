// Package validators tests the commands for validator modules against a server. It has only tests. Compiling the modules
// takes long, so they have a package, and with it a timeout, of their own.
package validators
