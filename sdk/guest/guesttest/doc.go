// Package guesttest tests the guest libraries of all languages with the same requests. A
// probe is a validator that refuses every write, with a reason that describes the request as it read it (see [Form]). So a
// library that reads a field wrongly gives another answer than the others.
//
// The requests and answers are stored as text in sdk/shared/abi/testdata/vectors.txt, for libraries that are not tested
// from Go. The package imports neither fmt nor testing, because the Go probe is built with it.
//
// # Probes
//
// The path of the first operation decides what a probe does:
//
//	/admit/…   accepts the write
//	/log/…     logs the path and accepts the write
//	/sum/…     hashes all data and accepts the write
//	others     refuses the last operation, with NOAUTH in a multi, else with BADARGUMENTS
//
// A probe keeps its settings, and refuses settings that begin with "bad" with the reason "bad settings". A request that does
// not follow the layout makes it trap.
package guesttest
