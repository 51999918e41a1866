package main

import (
	"bufio"
	"strings"
	"testing"
	"testing/iotest"
)

// The ratio is taken round by round, so it is not that of the two medians.
func TestPluginTable(t *testing.T) {
	o := newOutcome(pluginTasks(quick)[3])
	o.add(withRedis, map[string]float64{rate: 50_000, builtInRate: 100_000, ofBuiltIn: 0.5})
	o.add(withRedis, map[string]float64{rate: 42_000, builtInRate: 60_000, ofBuiltIn: 0.7})
	const want = "---|\n| writes, 48 × 16 | 46,000 | 80,000 | 0.60 (0.50–0.70) |\n"
	if got := pluginTable([]*outcome{o}); !strings.HasSuffix(got, want) {
		t.Errorf("printed %s\nwant %s", got, want)
	}
}

func TestThePartPluginStartsOnlyItsOwnServer(t *testing.T) {
	tasks := choose(ofOne(quick), "one", []string{"plugin"})
	if len(tasks) != 1+4 || !needed(grovesWithRedis("grove", "redis"), tasks) || needed(groves("grove"), tasks) {
		t.Errorf("%d tasks, or the wrong servers", len(tasks))
	}
}

// An error must not count as an operation, also if it is shorter than the right reply.
func TestOnlyTheRightReplyCounts(t *testing.T) {
	_, reply := redisCommands("get")
	c := &redisClient{in: bufio.NewReader(iotest.HalfReader(strings.NewReader(reply + reply + "$-1\r\n"))), reply: reply}
	for range 2 {
		if err := c.hear(); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.hear(); err == nil || !strings.Contains(err.Error(), "the plugin replies") {
		t.Errorf("a missing key gives %v", err)
	}
}
