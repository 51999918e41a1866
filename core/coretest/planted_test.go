//go:build planted

package coretest

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// plantedSeeds is how many seeds the simulation gets for each bug. It stops at the first find, which mostly comes within
// fifty.
const plantedSeeds = 1000

// plantedBugs names the bugs that planted.Is switches on, each with the failure by which the simulation must report it.
var plantedBugs = []struct{ name, failure string }{
	{"heartbeat-beside-main", "a term decreases"},
	{"unnamed-connections", "applied without a majority"},
	{"commit-to-own-end", "applied without a majority|two entries for one index"},
	{"early-member-list", "the cluster has stopped"},
	{"pings-without-lease", "a lock is held twice"},
	{"half-is-majority", "applied without a majority"},
	{"notice-to-anyone", "applied without a majority"},
	{"notice-before-write", "applied without a majority"},
	{"notice-without-own-write", "applied without a majority"},
	{"keep-old-term", "applied without a majority|two entries for one index"},
	{"snapshot-ahead", "a snapshot has the wrong index"},
	{"log-without-sync", "applied without a majority"},
	{"start-without-sync", "applied without a majority"},
	{"wait-for-silent-sender", "no write for .* fell silent"},
	{"vote-after-damage", "two entries for one index"},
	{"found-beside-caller", "two entries for one index"},
}

// storyBugs names the bugs that a story must find.
var storyBugs = []struct{ name, story, failure string }{
	{"read-without-confirmation", "unawares", "a read is stale"},
	{"read-without-stored-notice", "commits_first", "a read is stale"},
	{"decision-without-confirmation", "unawares", "a lease ends too early"},
}

func TestStoryBugsAreFound(t *testing.T) {
	for _, bug := range storyBugs {
		line, _ := runUntil(t, bug.name, regexp.MustCompile(bug.failure), os.Args[0], "-test.run=^TestStories$/"+bug.story, "-test.count=20")
		if line == "" {
			t.Errorf("%s: no run failed with %q", bug.name, bug.failure)
		}
		t.Logf("%s: %s", bug.name, strings.TrimSpace(line))
	}
}

// A test of the log finds the hole that an entry behind an unstored entry can leave, in about one run of four.
func TestOverlapBugsAreFound(t *testing.T) {
	if line, _ := runUntil(t, "overlap-before-stored", regexp.MustCompile("a hole: record"),
		"go", "test", "-tags=planted", "-count=50", "-run=^TestFailedHandoverLeavesNoHole$", "../replica"); line == "" {
		t.Error("no run has found a hole")
	}
}

// The simulation finds each planted bug. A bug is on for a whole process, so the test starts its own program again.
func TestPlantedBugsAreFound(t *testing.T) {
	for _, bug := range plantedBugs {
		t.Run(bug.name, func(t *testing.T) {
			t.Parallel()
			line, seeds := runUntil(t, bug.name, regexp.MustCompile(bug.failure), os.Args[0], "-test.run=^TestSimulation$",
				fmt.Sprint("-seed=", *first), fmt.Sprint("-seeds=", plantedSeeds))
			if line == "" {
				t.Fatalf("%d seeds ran, and none failed with %q", seeds, bug.failure)
			}
			t.Logf("found after %d seeds: %s", seeds, strings.TrimSpace(line))
		})
	}
}

// runUntil runs a test program with a bug until it prints a failure. It returns that line, or "", and how many seeds began.
func runUntil(t *testing.T, bug string, failure *regexp.Regexp, program string, args ...string) (line string, seeds int) {
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	cmd := exec.CommandContext(ctx, program, append(args, "-test.v", "-test.parallel=1", "-test.timeout=10m")...)
	cmd.Env = append(os.Environ(), "GROVE_PLANTED="+bug, folderVariable+"="+folder(t))
	out, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout // a panic of the server can be the failure
	must(t, cmd.Start())
	for lines, panics := bufio.NewScanner(out), false; line == "" && lines.Scan(); {
		panics = panics || strings.HasPrefix(lines.Text(), "panic: ")
		if panics {
			t.Log(lines.Text())
		}
		if strings.HasPrefix(lines.Text(), "=== CONT") {
			seeds++
		} else if failure.MatchString(lines.Text()) {
			line = lines.Text()
		}
	}
	stop()
	_ = cmd.Wait() // it has failed or was killed
	return line, seeds
}
