package main

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
)

// The layout of the chart, in pixels.
const (
	panelWidth, plotWidth, plotHeight = 380, 280, 200
	plotBottom, legendTop             = 270, 318
	legendRow, legendColumns          = 20, 3
)

var seriesColors = []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000"}

type canvas struct{ bytes.Buffer }

func (c *canvas) text(x, y float64, anchor, color string, content any) {
	fmt.Fprintf(c, "<text x=\"%.0f\" y=\"%.0f\" text-anchor=%q fill=%q>%v</text>\n", x, y, anchor, color, content)
}

func (c *canvas) line(x1, y1, x2, y2 float64, color string) {
	fmt.Fprintf(c, "<path d=\"M%.0f %.0fL%.0f %.0f\" stroke=%q stroke-width=\"2\"/>\n", x1, y1, x2, y2, color)
}

// drawChart plots the ratios against the size of the cluster as SVG, with one panel for each kind of request. Lines connect the medians,
// and vertical bars show the ranges.
func drawChart(o options, r *report) []byte {
	var series []point // without a request and a size
	top := 1.0
	for _, p := range r.points {
		top = max(top, math.Ceil(slices.Max(r.ratios[p])))
		p.request, p.servers = "", 0
		if p.system != postgres && p.clients == o.clients[0] && !slices.Contains(series, p) {
			series = append(series, p)
		}
	}
	var c canvas
	fmt.Fprintf(&c, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">`+
		`<rect width="100%%" height="100%%" fill="white"/>`+"\n", len(o.requests)*panelWidth, legendTop+legendRow*(1+len(series)/legendColumns))
	c.text(20, 24, "start", "black", "Requests per second, relative to a PostgreSQL primary with two standbys")
	for i, request := range o.requests {
		drawPanel(&c, o.sizes, i*panelWidth, top, request, series, r)
	}
	for i, s := range series {
		x, y := float64(50+240*(i%legendColumns)), float64(legendTop+legendRow*(i/legendColumns))
		c.line(x, y, x+20, y, seriesColors[i%len(seriesColors)])
		c.text(x+26, y+4, "start", "black", strings.TrimSuffix(s.system+", "+s.workload+", "+s.routing, ", random"))
	}
	return append(c.Bytes(), "</svg>\n"...)
}

func drawPanel(c *canvas, sizes []int, left int, top float64, request string, series []point, r *report) {
	first, last := slices.Min(sizes), slices.Max(sizes)
	x := func(nodes int) float64 { return float64(left + 50 + plotWidth*(nodes-first)/max(1, last-first)) }
	y := func(ratio float64) float64 { return plotBottom - plotHeight*ratio/top }
	c.text(x(first), y(top)-12, "start", "black", request+"s")
	for ratio := 0.0; ratio <= top; ratio++ {
		c.line(x(first), y(ratio), x(last), y(ratio), "#eee")
		c.text(x(first)-8, y(ratio)+4, "end", "#555", ratio)
	}
	c.line(x(first), y(1), x(last), y(1), "#999")
	c.text(x(last), y(1)+14, "end", "#555", postgres)
	for _, nodes := range sizes {
		c.text(x(nodes), plotBottom+20, "middle", "#555", fmt.Sprint(nodes, " nodes"))
	}
	for i, p := range series {
		var lastX, lastY float64
		for _, nodes := range sizes {
			p.request, p.servers = request, nodes
			ratios, color := r.ratios[p], seriesColors[i%len(seriesColors)]
			if ratios == nil {
				continue
			}
			at := x(nodes) + float64(3*i-len(series)) // so that the bars do not cover each other
			c.line(at, y(slices.Min(ratios)), at, y(slices.Max(ratios)), color)
			if lastX > 0 {
				c.line(lastX, lastY, at, y(median(ratios)), color)
			}
			lastX, lastY = at, y(median(ratios))
		}
	}
}
