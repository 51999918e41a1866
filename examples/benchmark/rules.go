package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// The document that the loads under a rule write, of 100 bytes, and its schema.
const (
	document = `{"name":"checkout","replicas":3,"port":8080,"mode":"safe","hosts":["10.0.0.11","10.0.0.12"],"tls":1}`

	documentSchema = `{"type":"object","required":["name","port"],"properties":{"name":{"type":"string","pattern":"^[a-z]+$"},
"replicas":{"type":"integer","minimum":1},"port":{"type":"integer","maximum":65535},"mode":{"enum":["fast","safe"]},
"hosts":{"type":"array","items":{"type":"string"}}}}`
)

const plainExpression = "--cel=new.replicas <= 10 && new.mode in ['fast', 'safe']"

// ruleTasks returns the tasks that compare the writes of one session under a rule with those without one. Only Grove has
// them.
func ruleTasks(s sizes) (tasks []task) {
	l := s.load("set", 1, 64)
	l.data = document
	for _, rule := range [][2]string{
		{"a schema", "--schema=schema.json"},
		{"an expression", plainExpression},
		{"an expression that reads the old data", "--cel=new.replicas <= old.replicas + 2"},
	} {
		tasks = append(tasks, task{table: ruleCost, name: rule[0], part: "rules", only: "grove", measure: underRule(l, "--format=json", rule[1])})
	}
	return append(tasks, formatTasks(l)...)
}

// underRule measures a load without a rule, and then with the rule that flags of 'grove validator install' describe.
func underRule(l load, flags ...string) measurement {
	return func(ctx context.Context, c *cluster) (map[string]float64, error) {
		s := c.servers[0]
		grove := func(args ...string) error {
			cmd := exec.CommandContext(ctx, c.program, append(args, "--server="+s.client)...)
			cmd.Dir = s.dir
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("grove %s: %w: %s", strings.Join(args, " "), err, out)
			}
			return nil
		}
		if err := os.WriteFile(filepath.Join(s.dir, "schema.json"), []byte(documentSchema), 0o600); err != nil {
			return nil, err
		}
		descriptors, err := documentDescriptors()
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(s.dir, "document.binpb"), descriptors, 0o600); err != nil {
			return nil, err
		}
		without, err := c.load(ctx, l)
		if err != nil {
			return nil, err
		}
		if err := c.settled(ctx); err != nil {
			return nil, err
		}
		if err := grove(append([]string{"validator", "install", "measured", "--path=/grove-bench-*/**"}, flags...)...); err != nil {
			return nil, err
		}
		if grove("bench", "set", "--data=[]", "--keys=1", "--count=1") == nil {
			return nil, fmt.Errorf("the rule %s does not check the writes of the load", flags)
		}
		with, err := c.load(ctx, l)
		if err != nil {
			return nil, err
		}
		return map[string]float64{rate: with.rate, slowdown: without.rate / with.rate}, grove("validator", "remove", "measured")
	}
}

// rulesTable returns the table of what rules cost, or "" if that was not measured.
func rulesTable(outcomes []*outcome) (text string) {
	for _, o := range outcomes {
		if o.task.table == ruleCost && len(o.numbers) > 0 {
			text += fmt.Sprintf("| %s | %s | %v |\n", o.task.name, o.cell("grove"), spreadOf(o.numbers["grove"][slowdown]))
		}
	}
	if text == "" {
		return ""
	}
	return "\n### " + ruleCost.heading + "\n\n| writes, 1 × 64, under | per second | " + slowdown + " |\n|---|---|---|\n" + text
}
