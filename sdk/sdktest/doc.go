// Package sdktest has test suites for implementations of the interfaces in sdk:
//
//	TestHost        an sdk.Host: the node itself, the same node as a plugin process sees it, a server in another process
//	TestFrontend    an sdk.Frontend
//	TestValidator   an sdk.Validator
//
// [Faults] wraps a host and makes it fail when a test wants: it drops streams, delays answers, compacts changes or changes
// the leader. Use it with a real host: package plugintest starts one fast enough for a test.
//
// A suite requires only what the comments in sdk promise, and ZooKeeper's semantics where they say nothing. It never sleeps.
// A context limits every wait.
package sdktest
