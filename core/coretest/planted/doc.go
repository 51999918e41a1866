// Package planted switches on known bugs, so that tests can show that the simulation finds them.
//
// Only a build with the tag planted has the bugs. There the environment variable GROVE_PLANTED names the one that is on. In
// every other build [Is] returns false, and the compiler removes the code of the bug.
package planted
