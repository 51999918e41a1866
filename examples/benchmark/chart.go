package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// The layout of the chart, in pixels.
const (
	labelWidth = 210
	panelWidth = 285
	longestBar = 210
	firstRow   = 66
	rowHeight  = 30
)

// writeChart saves the sustained load on three members as an SVG file.
func writeChart(file string, outcomes []*outcome) error {
	for _, o := range outcomes {
		if o.task.table == sustainedWrites && o.task.servers == 3 && len(o.numbers) > 0 {
			return os.WriteFile(file, []byte(chart(o)), 0o644)
		}
	}
	return errors.New("--chart: the part sustained has no result for three members")
}

// chart draws the median throughput and p99.9 of each system. All bars begin at zero.
func chart(o *outcome) string {
	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13" fill="#1f2328">
<rect width="100%%" height="100%%" rx="6" fill="#fff"/>
<text x="12" y="24" font-size="15" font-weight="bold">Default settings, %s</text>
`, labelWidth+2*panelWidth, firstRow+rowHeight*len(o.numbers)+4, o.task.name)
	for i, panel := range []struct{ metric, title string }{
		{rate, "Writes per second (higher is better)"}, {p999, "p99.9 latency in ms (lower is better)"},
	} {
		x, y, largest := labelWidth+i*panelWidth, firstRow, 0.0
		fmt.Fprintf(&svg, "<text x=\"%d\" y=\"%d\">%s</text>\n", x, y-12, panel.title)
		for _, numbers := range o.numbers {
			largest = max(largest, spreadOf(numbers[panel.metric]).median)
		}
		for _, system := range sustainedSystems {
			if o.numbers[system.kind] == nil {
				continue
			}
			if i == 0 {
				fmt.Fprintf(&svg, "<text x=\"12\" y=\"%d\">%s</text>\n", y+15, system.name)
			}
			value, color := spreadOf(o.numbers[system.kind][panel.metric]).median, "#8c959f"
			if strings.HasPrefix(system.kind, "grove") {
				color = "#2d7d46"
			}
			width := int(longestBar * value / largest)
			fmt.Fprintf(&svg, "<rect x=\"%d\" y=\"%d\" width=\"%d\" height=\"20\" fill=\"%s\"/><text x=\"%d\" y=\"%d\">%s</text>\n",
				x, y, width, color, x+width+6, y+15, digits(value))
			y += rowHeight
		}
	}
	return svg.String() + "</svg>\n"
}
