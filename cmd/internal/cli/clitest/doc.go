// Package clitest helps the tests of commands: it runs a command in the process of the test, and writes input files. Only
// tests import it.
package clitest
