// Package upgrade tests that this version of Grove works with an earlier release. It has nothing but tests, which need the
// source of that release:
//
//	go test -tags upgrade ./cmd/internal/checks/upgrade -release FOLDER -level LEVEL
//
// .ci/upgrade gets the folder from the history of the repository and runs the tests. The feature level of the release
// decides which tests apply to it.
//
// The tests build the programs of the release, and this version of them, and run both: as members of one cluster, one after
// the other on a data folder, and as clients of each other.
package upgrade
