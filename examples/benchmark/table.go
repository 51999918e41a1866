package main

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
)

// spread is the median of some numbers, the least and the greatest.
type spread struct{ least, median, most float64 }

func spreadOf(numbers []float64) spread {
	if len(numbers) == 0 {
		return spread{math.NaN(), math.NaN(), math.NaN()}
	}
	sorted := slices.Sorted(slices.Values(numbers))
	n := len(sorted)
	return spread{sorted[0], (sorted[(n-1)/2] + sorted[n/2]) / 2, sorted[n-1]}
}

// String is "12 (11..15)", or "12" when there is nothing between.
func (s spread) String() string {
	switch {
	case math.IsNaN(s.median):
		return "–"
	case s.least == s.most:
		return digits(s.median)
	}
	return fmt.Sprintf("%s (%s..%s)", digits(s.median), digits(s.least), digits(s.most))
}

// digits writes three digits that count, with commas between thousands.
func digits(v float64) string {
	if math.Abs(v) < 999.5 {
		return fmt.Sprintf("%.3g", v)
	}
	text := fmt.Sprintf("%.0f", v)
	for at := len(text) - 3; at > 0 && text[at-1] != '-'; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

// ratios are those of two kinds, round by round.
func (o *outcome) ratios(a, b, metric string) spread {
	of, by := o.numbers[a][metric], o.numbers[b][metric]
	ratios := make([]float64, 0, len(of))
	for i := range min(len(of), len(by)) {
		if by[i] != 0 {
			ratios = append(ratios, of[i]/by[i])
		}
	}
	return spreadOf(ratios)
}

// rows are the lines of an outcome in its table. Only the first names the load.
func (o *outcome) rows() string {
	var text strings.Builder
	name := o.task.name
	for _, metric := range []string{rate, perProcessor, p50, disk, inSyncs, p99, wait, bytes, busy} {
		grove, zookeeper, etcd := o.numbers["grove"][metric], o.numbers["zookeeper"][metric], o.numbers["etcd"][metric]
		if len(grove)+len(zookeeper)+len(etcd) == 0 {
			continue
		}
		fmt.Fprintf(&text, "| %s | %s | %v | %v | %v | %v | %v |\n", name, metric, spreadOf(grove), spreadOf(zookeeper), spreadOf(etcd),
			o.ratios("grove", "zookeeper", metric), o.ratios("grove", "etcd", metric))
		name = ""
	}
	return text.String()
}

// floorRow is the line of an outcome in the table of the floor; "" if the floor was not measured.
func (o *outcome) floorRow() string {
	for _, metric := range []string{rate, p99} {
		if numbers := o.numbers[floorName][metric]; len(numbers) > 0 {
			return fmt.Sprintf("| %s | %s | %v | %v | %v |\n", o.task.title(), metric, spreadOf(numbers),
				o.ratios(floorName, "zookeeper", metric), o.ratios("grove", floorName, metric))
		}
	}
	return ""
}

// table is a section in Markdown; "" without rows.
func table(heading, columns, rows string) string {
	if rows == "" {
		return ""
	}
	return fmt.Sprintf("\n## %s\n\n| %s |\n|%s\n%s", heading, columns, strings.Repeat("---|", strings.Count(columns, "|")+1), rows)
}

// print writes the outcomes as the tables of the manual.
func print(w io.Writer, outcomes []*outcome) error {
	var text, goals, floor strings.Builder
	for _, heading := range []string{readsOfOne, writesOfOne, writesOfThree, sessionsOfOne, locksOfThree, failOver, memory} {
		var rows strings.Builder
		for _, o := range outcomes {
			if o.task.table == heading {
				rows.WriteString(o.rows())
				goals.WriteString(o.goalRows())
				floor.WriteString(o.floorRow())
			}
		}
		text.WriteString(table(heading, "load | measured | Grove | ZooKeeper | etcd | Grove : ZooKeeper | Grove : etcd", rows.String()))
	}
	text.WriteString(table("The floor", "load | measured | floor | floor : ZooKeeper | Grove : floor", floor.String()))
	text.WriteString(table("Goals", "load | measured | goal | Grove | reached", goals.String()))
	for _, o := range outcomes {
		for _, kind := range slices.Sorted(maps.Keys(o.failures)) {
			if n := o.failures[kind]; n > 0 {
				fmt.Fprintf(&text, "\n%s: %s failed in %d rounds.\n", o.task.title(), kind, n)
			}
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}
