// Package owners has the test that no team can stop another. It needs Linux and the build tag slow.
//
// For each resource in sdk/shared/usage, one team takes all that it can get from a real server, while another team keeps
// working. The test kills a server that passes its memory limit. A resource without a story fails the test.
//
// A second test draws large requests from a seed. The member must stay within its memory when it applies and replays them.
package owners
