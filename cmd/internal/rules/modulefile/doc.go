// Package modulefile reads a WebAssembly module for a command: from a file, a URL or an OCI registry. An address must end
// with the digest of what it names, so neither the network nor a registry can change the code of a rule. The package also
// finds the files of the installed script engines.
//
// Servers never call this package. It keeps no cache and starts no goroutines.
package modulefile
