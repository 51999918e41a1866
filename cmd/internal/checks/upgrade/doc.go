// Package upgrade tests that this version of Grove opens what every release has stored, and works with the last release. It
// has nothing but tests, which .ci/upgrade runs.
//
// TestStoredData opens the archives in testdata/stored, and needs only this version:
//
//	go test -tags upgrade -run TestStoredData ./cmd/internal/checks/upgrade
//
// The other tests need the source of the last release, and its feature level, in the flags -release and -level. They build
// the programs of both versions, and run them as members of one cluster, one after the other on a data folder, and as
// clients of each other.
package upgrade
