package main

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A snapshot counts once, also if the server renames or deletes it during the load. An older snapshot does not count.
func TestSnapshotsOfALoadAreCounted(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		if err := os.Mkdir("older", 0o700); err != nil {
			t.Fatal(err)
		}
		c := &cluster{kind: kind{snapshotFiles: "*"}, servers: []*server{{dir: "."}}}
		numbers, err := countingSnapshots(func(context.Context, *cluster) (map[string]float64, error) {
			began := os.Mkdir("first.tmp", 0o700)
			time.Sleep(2 * time.Second)
			finished := os.Rename("first.tmp", "first")
			time.Sleep(2500 * time.Millisecond)
			return map[string]float64{}, errors.Join(began, finished, os.Rename("first", "second"))
		})(t.Context(), c)
		if err != nil || numbers[snapshots] != 2 {
			t.Errorf("got %v, %v; want 2 snapshots", numbers, err)
		}
	})
}

func TestBothLoadGeneratorsReportTheTail(t *testing.T) {
	var times []time.Duration
	for i := range 2000 {
		times = append(times, time.Duration(i)*time.Microsecond)
	}
	fromGrove, err := reported([]byte(`{"latency_us": {"p99": 1980, "p99_9": 1998}}`))
	for _, m := range []measured{fromGrove, summary(times, time.Now())} {
		if err != nil || m.p999 != 1998*time.Microsecond {
			t.Errorf("p99.9 is %v (%v), want 1.998ms", m.p999, err)
		}
	}
}

func TestTableAndChartShowTheSameMedians(t *testing.T) {
	o := newOutcome(sustainedTasks(whole, 3)[2])
	file := filepath.Join(t.TempDir(), "chart.svg")
	if writeChart(file, []*outcome{o}) == nil {
		t.Error("a run without results has a chart")
	}
	for _, n := range []float64{1, 4, 2} {
		o.add("grove", map[string]float64{rate: 3000 * n, p50: 10, p99: 20, p999: 30 * n, snapshots: n})
		o.add("etcd", map[string]float64{rate: 2000, p999: 120})
	}
	const row = "| Grove | 6,000 (3,000–12,000) | 10 | 20 | 60 (30–120) | 1, 4, 2 |\n| etcd |"
	if text := sustainedTables([]*outcome{o}); !strings.Contains(text, row) {
		t.Errorf("the table lacks %q:\n%s", row, text)
	}
	var svg struct {
		Bars []struct {
			Width string `xml:"width,attr"`
		} `xml:"rect"`
		Texts []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(chart(o)), &svg); err != nil {
		t.Fatal(err)
	}
	const want = "[{210} {70} {105} {210}] [Grove 6,000 etcd 2,000] [60 120]"
	if got := fmt.Sprint(svg.Bars[1:], svg.Texts[2:6], svg.Texts[7:]); got != want {
		t.Errorf("the chart has %s, want %s", got, want)
	}
}
