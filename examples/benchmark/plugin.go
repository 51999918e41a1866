package main

import (
	"context"
	"fmt"
	"os/exec"
)

// withRedis is the extra kind that shows what it costs a frontend to run as a plugin.
const withRedis = "grove-redis"

// grovesWithRedis returns Grove with the plugin built from examples/frontend-redis. NATS is off, because the work of its
// publisher would slow both frontends and hide the difference.
func grovesWithRedis(program, plugin string) kind {
	k := grovesWithoutNATS(program)
	k.name = withRedis
	command := k.command
	k.command = func(s *server, all []*server) (*exec.Cmd, error) {
		cmd, err := command(s, all)
		if err == nil {
			cmd.Args = append(cmd.Args,
				fmt.Sprintf("--frontends=[{name: redis, command: %q, config: {listen: %q}, grant: [read, write]}]", plugin, s.spare))
		}
		return cmd, err
	}
	k.prepare = func(ctx context.Context, s *server) error {
		return until(ctx, "the plugin of --redis takes writes, see "+s.dir+".log", func(ctx context.Context) bool {
			return layRedis(ctx, s.spare) == nil
		})
	}
	return k
}

// pluginTasks returns the tasks that compare the Redis plugin with the built-in ZooKeeper frontend of the same server.
func pluginTasks(s sizes) (tasks []task) {
	for _, l := range []load{s.load("get", 1, 1), s.load("get", 48, 1), s.load("set", 48, 1), s.load("set", 48, 16)} {
		name := fmt.Sprintf("%s, %d × %d", map[string]string{"get": "reads", "set": "writes"}[l.what], l.sessions, l.depth)
		tasks = append(tasks, task{table: pluginCost, name: name, part: "plugin", only: withRedis, measure: besideBuiltIn(l)}.also(withRedis))
	}
	return tasks
}

// besideBuiltIn measures a load on the built-in frontend, and then on the plugin.
func besideBuiltIn(l load) measurement {
	return func(ctx context.Context, c *cluster) (map[string]float64, error) {
		builtIn, err := steady(pluginCost, "", l, "").measure(ctx, c)
		if err != nil {
			return nil, err
		}
		var m measured
		u, err := c.usageDuring(func() (err error) {
			m, err = loadRedis(ctx, c.servers[0].spare, l)
			return err
		})
		numbers := u.rates(m)
		numbers[p50], numbers[p99] = millis(m.p50), millis(m.p99)
		numbers[builtInRate], numbers[builtInPerProcessor] = builtIn[rate], builtIn[perProcessor]
		numbers[ofBuiltIn] = m.rate / builtIn[rate]
		return numbers, err
	}
}

// pluginTable returns the table of what a plugin costs, or "" if that was not measured.
func pluginTable(outcomes []*outcome) (text string) {
	for _, o := range outcomes {
		if numbers := o.numbers[withRedis]; o.task.table == pluginCost && len(numbers) > 0 {
			text += fmt.Sprintf("| %s | %s | %s | %v |\n",
				o.task.name, o.cell(withRedis), digits(spreadOf(numbers[builtInRate]).median), spreadOf(numbers[ofBuiltIn]))
		}
	}
	if text == "" {
		return ""
	}
	return "\n### " + pluginCost.heading + "\n\n| per second | Redis plugin | built in | " + ofBuiltIn + " |\n|---|---|---|---|\n" + text
}
