package main

import (
	"bytes"
	"fmt"
	"math"
	"slices"
)

// scaleOutChart plots the estimated capacity against the size of the cluster, with one panel for each kind of request.
type scaleOutChart struct {
	sizes  []int                   // ascending numbers of nodes
	series []string                // at most as many as seriesColors
	ratios map[[2]string][]float64 // by panel and series, with one value for each size
}

var seriesColors = []string{"#0072b2", "#d55e00", "#009e73"}

// add appends the ratio of the next size to a line.
func (c *scaleOutChart) add(panel, series string, ratio float64) {
	if !slices.Contains(c.series, series) {
		c.series = append(c.series, series)
	}
	line := [2]string{panel, series}
	c.ratios[line] = append(c.ratios[line], ratio)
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
			ratios := c.ratios[[2]string{panel, series}]
			for i := 1; i < len(ratios); i++ {
				line(x(c.sizes[i-1]), y(ratios[i-1]), x(c.sizes[i]), y(ratios[i]), seriesColors[s])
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
