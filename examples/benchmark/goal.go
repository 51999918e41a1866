package main

import (
	"fmt"
	"math"
	"strings"
)

// goal is what Grove aims for: at least the limit when more is better, else at most.
type goal struct {
	metric string
	limit  float64
	beside string // the kind of server to whose number the limit is a ratio; "" if the limit is a number of Grove alone
}

// String is "at least 1.5 × ZooKeeper", or "at most 300".
func (g goal) String() string {
	text := "at most "
	if moreIsBetter(g.metric) {
		text = "at least "
	}
	return text + digits(g.limit) + g.unit()
}

func (g goal) unit() string {
	return map[string]string{"zookeeper": " × ZooKeeper", "etcd": " × etcd"}[g.beside]
}

// reached returns the median that a goal is about, NaN if it was not measured, and whether it meets the goal.
func (o *outcome) reached(g goal) (have float64, met bool) {
	have = spreadOf(o.numbers["grove"][g.metric]).median
	if g.beside != "" {
		have = o.ratios("grove", g.beside, g.metric).median
	}
	if moreIsBetter(g.metric) {
		return have, have >= g.limit
	}
	return have, have <= g.limit
}

// goalRows are the lines of the table of goals.
func (o *outcome) goalRows() string {
	var text strings.Builder
	for _, g := range o.task.goals {
		have, met := o.reached(g)
		if math.IsNaN(have) {
			continue
		}
		verdict := "**no**"
		if met {
			verdict = "yes"
		}
		fmt.Fprintf(&text, "| %s | %s | %v | %s | %s |\n", o.task.title(), g.metric, g, digits(have), verdict)
	}
	return text.String()
}
