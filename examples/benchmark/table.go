package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// table is one table of the page "benchmarks". A cell shows the main metric, and the second one in brackets. The ratios are
// those of the main metric.
type table struct {
	heading      string
	unit         string // heads the first column
	main, second string
}

const eventsHeading = "Events"

// The tables.
var (
	oneServer    = table{"One server", "per second (p99, ms)", rate, p99}
	threeServers = table{"Three servers", "per second (p99, ms)", rate, p99}
	waits        = table{"Waiting times", "median, ms (p99)", p50, p99}
	memory       = table{"Memory", "per second (MB afterwards)", rate, bytes}
	fairShare    = table{heading: "Fairness", main: ofIdle}
	searches     = table{heading: "Searching", main: searchSeconds}
	ruleCost     = table{heading: "Rules", main: rate}
	pluginCost   = table{heading: "A frontend as a plugin", main: rate}
	etcdRates    = table{"etcd's clients", "per second (p99, ms)", rate, p99}
	etcdMemory   = table{heading: "Keys of etcd's clients", unit: "memory, MB", main: bytes}
	idleCost     = table{heading: "Idle members", unit: "three members together", main: bytes}
	deathLosses  = table{heading: "A leader's death", main: failedAtSurvivors}

	sustainedWrites = table{heading: "Sustained writes", main: rate}

	// These three share the table "Events", which has a column for each size of cluster.
	eventRate    = table{heading: eventsHeading, main: rate, second: gaps}
	eventLatency = table{heading: eventsHeading, main: p50, second: p99}
	eventCost    = table{heading: eventsHeading, main: perChange}
)

// spread holds the least, the median and the greatest of some numbers. They are NaN if there are no numbers.
type spread struct{ least, median, most float64 }

func spreadOf(numbers []float64) spread {
	if len(numbers) == 0 {
		return spread{math.NaN(), math.NaN(), math.NaN()}
	}
	sorted := slices.Sorted(slices.Values(numbers))
	n := len(sorted)
	return spread{sorted[0], (sorted[(n-1)/2] + sorted[n/2]) / 2, sorted[n-1]}
}

// String returns "12 (11–15)", or "12" if the three are equal after rounding.
func (s spread) String() string {
	if digits(s.least) == digits(s.most) {
		return digits(s.median)
	}
	return fmt.Sprintf("%s (%s–%s)", digits(s.median), digits(s.least), digits(s.most))
}

// digits rounds a number to two significant digits: 800,000, 12, 1.0, 0.024. It returns a dash for NaN.
func digits(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	scientific := strconv.FormatFloat(v, 'e', 1, 64)
	rounded, _ := strconv.ParseFloat(scientific, 64)
	_, power, _ := strings.Cut(scientific, "e")
	if exponent, _ := strconv.Atoi(power); exponent < 1 {
		return strconv.FormatFloat(rounded, 'f', 1-exponent, 64)
	}
	return thousands(int(rounded))
}

// thousands writes a number that is not negative with commas between thousands.
func thousands(n int) string {
	text := strconv.Itoa(n)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

// ratios divides the numbers of kind a by those of kind b, round by round.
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

// cell returns the medians of one kind: that of the table's main metric, and that of the second one if it was measured.
func (o *outcome) cell(kind string) string {
	text := digits(spreadOf(o.numbers[kind][o.task.table.main]).median)
	if second := o.numbers[kind][o.task.table.second]; len(second) > 0 {
		figure := digits(spreadOf(second).median)
		if o.task.table.second == gaps {
			figure = thousands(int(spreadOf(second).most))
		}
		text += " (" + figure + ")"
	}
	return text
}

// rows returns the line of an outcome in its table, and one more for each variant of Grove that was measured too.
func (o *outcome) rows() string {
	ratios := func(kind string) string {
		return fmt.Sprintf("%v | %v", o.ratios(kind, "zookeeper", o.task.table.main), o.ratios(kind, "etcd", o.task.table.main))
	}
	text := fmt.Sprintf("| %s | %s | %s | %s | %s |\n", o.task.name, o.cell("grove"), o.cell("zookeeper"), o.cell("etcd"), ratios("grove"))
	for _, variant := range []struct{ kind, name string }{
		{withoutNATS, "NATS off"}, {withSubscriber, "with a subscriber"}, {withValidator, "with a validator"},
	} {
		if len(o.numbers[variant.kind]) > 0 && o.task.natsRow == "" {
			text += fmt.Sprintf("| the same, %s | %s | | | %s |\n", variant.name, o.cell(variant.kind), ratios(variant.kind))
		}
	}
	return text
}

// eventsTable returns the table of what NATS subscribers get, or "" if that was not measured.
func eventsTable(outcomes []*outcome) string {
	var names []string
	cells := map[int]map[string]string{1: {}, 3: {}} // by the number of servers and the name of the row
	for _, o := range outcomes {
		if o.task.table.heading == eventsHeading && len(o.numbers) > 0 {
			cells[o.task.servers][o.task.name] = o.cell(withSubscriber)
			if !slices.Contains(names, o.task.name) {
				names = append(names, o.task.name)
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	text := "\n### " + eventsHeading + "\n\n| Grove and NATS | one server | three servers |\n|---|---|---|\n"
	for _, name := range names {
		text += fmt.Sprintf("| %s | %s | %s |\n", name, cmp.Or(cells[1][name], "–"), cmp.Or(cells[3][name], "–"))
	}
	return text
}

// printTables writes the tables of the page "benchmarks", and a line for each load in which a system failed.
func printTables(w io.Writer, outcomes []*outcome) error {
	var text strings.Builder
	text.WriteString(sustainedTables(outcomes) + natsTables(outcomes))
	for _, t := range []table{oneServer, threeServers, waits, memory} {
		var rows strings.Builder
		for _, o := range outcomes {
			if o.task.table == t {
				rows.WriteString(o.rows())
			}
		}
		if rows.Len() > 0 {
			fmt.Fprintf(&text, "\n### %s\n\n| %s | Grove | ZooKeeper | etcd | Grove/ZooKeeper | Grove/etcd |\n|---|---|---|---|---|---|\n%s",
				t.heading, t.unit, rows.String())
		}
	}
	text.WriteString(searchTable(outcomes) + fairnessTable(outcomes) + eventsTable(outcomes) + rulesTable(outcomes) + pluginTable(outcomes))
	text.WriteString(etcdTable(outcomes, etcdRates) + etcdTable(outcomes, etcdMemory) + etcdTable(outcomes, idleCost) + deathTable(outcomes))
	_, err := io.WriteString(w, text.String()+failures(outcomes))
	return err
}

// failures returns a line for each load in which a system failed.
func failures(outcomes []*outcome) (text string) {
	for _, o := range outcomes {
		for _, kind := range slices.Sorted(maps.Keys(o.failures)) {
			if n := o.failures[kind]; n > 0 {
				text += fmt.Sprintf("\n%s: %s failed in %d rounds.\n", o.task.title(), kind, n)
			}
		}
	}
	return text
}

// printDetails writes every metric of every kind with its range, also those that the tables leave out.
func printDetails(w io.Writer, outcomes []*outcome) {
	for _, o := range outcomes {
		fmt.Fprintf(w, "\n%s\n", o.task.title())
		for _, kind := range slices.Sorted(maps.Keys(o.numbers)) {
			for _, metric := range slices.Sorted(maps.Keys(o.numbers[kind])) {
				fmt.Fprintf(w, "  %-16s %-31s %v\n", kind, metric, spreadOf(o.numbers[kind][metric]))
			}
		}
		if main := o.task.table.main; len(o.numbers[floorName]) > 0 {
			fmt.Fprintf(w, "  %s: floor/ZooKeeper %v, Grove/floor %v\n", main, o.ratios(floorName, "zookeeper", main), o.ratios("grove", floorName, main))
		}
	}
}
