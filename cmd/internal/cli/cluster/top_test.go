package cluster

import (
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// TestTopFigures: large rates have no exponent, small ones are not cut to 0, and reads have their own latency.
func TestTopFigures(t *testing.T) {
	var text strings.Builder
	client := zookeeper.TopClient{Address: "a:1", Session: 1, Requests: 500_000, Received: 800, Latency: 0.25, Reads: 9, ReadLatency: 0.5}
	if err := printTop(&cli.Output{Stdout: &text}, &clusterTop{Top: zookeeper.Top{Seconds: 2, Clients: []zookeeper.TopClient{client}}}, &topOptions{rows: 1, sort: "requests"}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(strings.Fields(text.String()), " "); !strings.Contains(got, "250000 0.4 0 0.25ms 0.50ms - 0x1 a:1") {
		t.Error(got)
	}
}

// The user web connects for each request, so the busiest client belongs to another user.
func TestTopAddsTheClientsOfAUser(t *testing.T) {
	var text strings.Builder
	clients := append([]zookeeper.TopClient{{User: "ann", Requests: 10}}, slices.Repeat([]zookeeper.TopClient{{User: "web", Requests: 2}}, 50)...)
	if err := printTop(&cli.Output{Stdout: &text}, &clusterTop{Top: zookeeper.Top{Seconds: 2, Clients: clients, Paths: []zookeeper.TopPath{}}}, &topOptions{rows: 1, sort: "requests"}); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(strings.Fields(text.String()), " "); !strings.HasSuffix(got, "CLIENTS USER 50 50 web") {
		t.Error(got)
	}
}

func TestTopAddsThePathsOfMembers(t *testing.T) {
	var sum clusterTop
	sum.add("n1", zookeeper.Top{Paths: []zookeeper.TopPath{{Path: "/a", Reads: 5}, {Path: "/b", Writes: 3}}})
	sum.add("n2", zookeeper.Top{Paths: []zookeeper.TopPath{{Path: "/b", Reads: 1, Writes: 2}}})
	if want := []zookeeper.TopPath{{Path: "/b", Reads: 1, Writes: 5}, {Path: "/a", Reads: 5}}; !slices.Equal(sum.Paths, want) {
		t.Errorf("got %v, want %v", sum.Paths, want)
	}
}

func TestTopInJSONHasTheSumsOfTheTable(t *testing.T) {
	var text strings.Builder
	clients := append([]zookeeper.TopClient{{User: "ann", Requests: 10}}, slices.Repeat([]zookeeper.TopClient{{User: "web", Requests: 2}}, 50)...)
	top := &clusterTop{Top: zookeeper.Top{Seconds: 2, Clients: clients, Paths: []zookeeper.TopPath{}}}
	if err := printTop(&cli.Output{Stdout: &text, JSON: true}, top, &topOptions{rows: 1, sort: "requests"}); err != nil {
		t.Fatal(err)
	}
	if want := `"active":51,"requests":110,"users":[{"user":"web","requests":100,"clients":50}]`; !strings.Contains(text.String(), want) {
		t.Error(text.String())
	}
}
