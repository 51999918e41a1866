package main

import (
	"context"
	"fmt"
	"os/exec"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// withEtcd is the extra kind that serves etcd's clients.
const withEtcd = "grove-etcd"

// grovesWithEtcd returns Grove as it is shipped, with etcd.listen at the address that the loads use.
func grovesWithEtcd(program string) kind {
	k := groves(program)
	k.name, k.extra, k.speaks = withEtcd, true, newEtcd()
	command := k.command
	k.command = func(s *server, all []*server) (*exec.Cmd, error) {
		moved := *s
		moved.client = s.spare
		cmd, err := command(&moved, all)
		if err == nil {
			cmd.Args = append(cmd.Args, "--etcd.listen="+s.client)
		}
		return cmd, err
	}
	return k
}

// forEtcdClients returns the task as one of a part that runs only on etcd and on Grove's frontend for its clients.
func (t task) forEtcdClients(part string) task {
	t.only = "etcd"
	return t.in(part).also(withEtcd)
}

// etcdTasks returns the loads of etcd's client, and the memory after them. Size names the cluster in the table.
func etcdTasks(s sizes, size string) (tasks []task) {
	for _, row := range []struct {
		name string
		load
	}{
		{"serializable reads", s.load("get", 64, 1)}, {"linearizable reads", s.load("linearizable", 64, 1)},
		{"puts", s.load("set", 1, 1)}, {"puts", s.load("set", 64, 1)}, {"guarded puts on one key", s.load("guarded", 16, 1)},
	} {
		name := fmt.Sprintf("%s, %s, %d × %d", size, row.name, row.sessions, row.depth)
		tasks = append(tasks, steady(etcdRates, name, row.load, "").forEtcdClients("etcd"))
	}
	after := memoryAfter(size+", memory of one afterwards, MB", func(context.Context, *clientv3.Client) error { return nil })
	after.table.heading = etcdRates.heading
	return append(tasks, after.in("etcd"))
}

// heavyEtcdTasks returns the loads of etcd's client that get new clusters, because their data would slow down later loads.
func heavyEtcdTasks(s sizes) []task {
	row := func(name string, l load) task {
		return steady(etcdRates, "three servers, "+name, l, "").forEtcdClients("etcd")
	}
	return []task{
		row("events for 1,000 watchers of one key", load{what: "events", sessions: 1000, shared: 100, count: 300}),
		row("puts of 256 KiB, the same value, 8 × 1", load{what: "same large", sessions: 8, depth: 1, shared: 3, duration: s.duration}),
		row("puts of 256 KiB, new values, 8 × 1", load{what: "new large", sessions: 8, depth: 1, shared: 3, duration: s.duration}),
	}
}

// etcdTable returns a table of Grove's frontend beside etcd, or "" if it was not measured. A table of rates also has the
// processor time of an operation.
func etcdTable(outcomes []*outcome, in table) (text string) {
	for _, o := range outcomes {
		if o.task.table.heading != in.heading || len(o.numbers) == 0 {
			continue
		}
		text += fmt.Sprintf("| %s | %s | %s | %v |", o.task.name, o.cell(withEtcd), o.cell("etcd"), o.ratios(withEtcd, "etcd", o.task.table.main))
		if in.main == rate {
			micros := func(kind string) string { return digits(1e6 / spreadOf(o.numbers[kind][perProcessor]).median) }
			text += fmt.Sprintf(" %s | %s |", micros(withEtcd), micros("etcd"))
		}
		text += "\n"
	}
	if text == "" {
		return ""
	}
	columns, line := "Grove | etcd | Grove/etcd |", "|---|---|---|---|"
	if in.main == rate {
		columns, line = columns+" processor, µs: Grove | etcd |", line+"---|---|"
	}
	return fmt.Sprintf("\n### %s\n\n| %s | %s\n%s\n%s", in.heading, in.unit, columns, line, text)
}
