package main

import (
	"context"
	"fmt"
	"os/exec"
	"time"
)

// The metrics of the table "Searching", beside idleP99.
const (
	searchSeconds = "seconds"
	searchP99     = "p99 beside the command, ms"
)

// searching returns the task that runs a command over all nodes of a filled server, while another client writes.
func searching(s sizes, args ...string) task {
	t := task{table: searches, name: fmt.Sprintf("grove %s, %s nodes", args[0], thousands(s.nodes)), only: "grove"}
	t.measure = func(ctx context.Context, c *cluster) (map[string]float64, error) {
		w, err := c.speaks.writer(ctx, c.servers[0].client)
		if err != nil {
			return nil, err
		}
		defer w.close()
		idle, err := w.idleP99(s.duration)
		if err != nil {
			return nil, err
		}
		command := exec.CommandContext(ctx, c.program, append(args, "--server="+c.servers[0].client)...)
		var peak float64
		beside, m, err := w.p99During(func() (_ measured, err error) {
			start := time.Now()
			peak, err = runForPeak(command)
			return measured{start: start, took: time.Since(start)}, err
		})
		if err != nil {
			return nil, err
		}
		return map[string]float64{searchSeconds: m.took.Seconds(), bytes: peak / 1e6, idleP99: idle, searchP99: beside}, nil
	}
	return t
}

// searchTable returns the table "Searching", or "" if that was not measured.
func searchTable(outcomes []*outcome) (text string) {
	for _, o := range outcomes {
		if o.task.table == searches {
			of := func(metric string) spread { return spreadOf(o.numbers["grove"][metric]) }
			text += fmt.Sprintf("| %s | %v | %v | %v | %v |\n", o.task.name, of(searchSeconds), of(bytes), of(idleP99), of(searchP99))
		}
	}
	if text == "" {
		return ""
	}
	return "\n### Searching\n\n| one server | seconds | the command's memory, MB | p99 of another client's writes, ms: idle | beside the command |\n" +
		"|---|---|---|---|---|\n" + text
}
