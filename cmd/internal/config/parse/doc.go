// Package parse converts what a user typed into checked values: names, sizes, durations, addresses and lists.
//
// Most functions take a value of type any, which is either text from a flag or an environment variable, or a value that was
// decoded from YAML. They forgive common accidents, such as surrounding spaces and quotes. An error says what is wrong with
// the value, and leaves it to the caller to name the key or the flag.
//
// Package config uses these functions for the keys of a server, and the commands use them for some of their flags. The
// package knows no keys and reads no files.
package parse
