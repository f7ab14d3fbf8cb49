package main

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// scaleOutChart plots the estimated capacity against the size of the cluster, with one panel for each kind of request. Its lines
// connect the medians of several runs, and vertical bars show the ranges.
type scaleOutChart struct {
	sizes  []int                    // ascending numbers of nodes
	series []string                 // at most as many as seriesColors
	ratios map[chartPoint][]float64 // one value for each run
}

type chartPoint struct {
	panel, series string
	nodes         int
}

var seriesColors = []string{"#0072b2", "#d55e00", "#009e73"}

// add records the ratio of one run.
func (c *scaleOutChart) add(p chartPoint, ratio float64) {
	if !slices.Contains(c.series, p.series) {
		c.series = append(c.series, p.series)
	}
	c.ratios[p] = append(c.ratios[p], ratio)
}

// print prints the median and the range of each point.
func (c *scaleOutChart) print(panels ...string) {
	for _, series := range c.series {
		for _, panel := range panels {
			fmt.Printf("%-24s %-22s", series, panel)
			for _, nodes := range c.sizes {
				ratios := c.ratios[chartPoint{panel, series, nodes}]
				fmt.Printf(" %3d nodes: %.2f (%.2f-%.2f)", nodes, median(ratios), slices.Min(ratios), slices.Max(ratios))
			}
			fmt.Println()
		}
	}
}

// svg draws the panels side by side.
func (c *scaleOutChart) svg(panels ...string) []byte {
	const panelWidth, plotWidth, plotHeight, bottom = 380, 280, 200, 270
	var b bytes.Buffer
	text := func(x, y float64, anchor, color string, content any) {
		fmt.Fprintf(&b, "<text x=\"%.0f\" y=\"%.0f\" text-anchor=%q fill=%q>%v</text>\n", x, y, anchor, color, content)
	}
	line := func(x1, y1, x2, y2 float64, color string) {
		fmt.Fprintf(&b, "<path d=\"M%.0f %.0fL%.0f %.0f\" stroke=%q stroke-width=\"2\"/>\n", x1, y1, x2, y2, color)
	}
	top := 1.0
	for _, ratios := range c.ratios {
		top = max(top, math.Ceil(slices.Max(ratios)))
	}
	first, last := c.sizes[0], c.sizes[len(c.sizes)-1]
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="340" font-family="sans-serif" font-size="13">`+
		`<rect width="100%%" height="100%%" fill="white"/>`+"\n", len(panels)*panelWidth)
	text(20, 24, "start", "black", fmt.Sprintf("Capacity relative to %d nodes, estimated from the CPU time of the busiest node", first))
	for p, panel := range panels {
		x := func(nodes int) float64 {
			return float64(p*panelWidth + 50 + plotWidth*(nodes-first)/max(1, last-first))
		}
		y := func(ratio float64) float64 { return bottom - plotHeight*ratio/top }
		text(x(first), y(top)-12, "start", "black", panel)
		for ratio := 0.0; ratio <= top; ratio++ {
			line(x(first), y(ratio), x(last), y(ratio), "#eee")
			text(x(first)-8, y(ratio)+4, "end", "#555", ratio)
		}
		for _, nodes := range c.sizes {
			text(x(nodes), bottom+20, "middle", "#555", fmt.Sprint(nodes, " nodes"))
		}
		for s, series := range c.series {
			var lastX, lastY float64
			for i, nodes := range c.sizes {
				ratios := c.ratios[chartPoint{panel, series, nodes}]
				at := x(nodes) + float64(4*s-4) // so that the bars do not cover each other
				line(at, y(slices.Min(ratios)), at, y(slices.Max(ratios)), seriesColors[s])
				if i > 0 {
					line(lastX, lastY, at, y(median(ratios)), seriesColors[s])
				}
				lastX, lastY = at, y(median(ratios))
			}
		}
	}
	for s, series := range c.series {
		x := float64(50 + 230*s)
		line(x, 318, x+20, 318, seriesColors[s])
		text(x+26, 322, "start", "black", series)
	}
	return append(b.Bytes(), "</svg>\n"...)
}
