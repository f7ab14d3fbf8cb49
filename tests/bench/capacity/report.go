package main

import (
	"fmt"
	"slices"
)

// point identifies a measurement within a run.
type point struct {
	workload, request, system, routing string
	servers, clients                   int
}

// result is one measurement.
type result struct {
	point
	rate            float64 // requests per second
	cpuTime         float64 // seconds per request, on all servers
	idlest, busiest float64 // shares of the quota
	failed          int64
}

// report relates each result to the latest one of PostgreSQL for the same workload and request.
type report struct {
	baselines map[[2]string]float64
	points    []point             // in the order of the first run
	ratios    map[point][]float64 // one value for each run
	failed    int64
}

const pointFormat = "%-9s %-6s %-11s %-7s %7v %7v"

func (p point) String() string {
	return fmt.Sprintf(pointFormat, p.workload, p.request, p.system, p.routing, p.servers, p.clients)
}

func newReport() *report {
	fmt.Printf(pointFormat+" %10s %7s %8s %9s %6s\n", "workload", "kind", "system", "routing", "servers", "clients", "requests/s", "ratio", "CPU µs", "busy %", "errors")
	return &report{baselines: make(map[[2]string]float64), ratios: make(map[point][]float64)}
}

func (r *report) add(x result) {
	key := [2]string{x.workload, x.request}
	if x.system == postgres {
		r.baselines[key] = x.rate
	}
	ratio := x.rate / r.baselines[key]
	if r.ratios[x.point] == nil {
		r.points = append(r.points, x.point)
	}
	r.ratios[x.point] = append(r.ratios[x.point], ratio)
	r.failed += x.failed
	fmt.Printf("%v %10.0f %7.2f %8.0f %4.0f-%-4.0f %6d\n", x.point, x.rate, ratio, 1e6*x.cpuTime, 100*x.idlest, 100*x.busiest, x.failed)
}

func (r *report) printSummary() {
	fmt.Println("# The median and the range of each ratio")
	for _, p := range r.points {
		if ratios := r.ratios[p]; p.system != postgres {
			fmt.Printf("%v %.2f (%.2f-%.2f)\n", p, median(ratios), slices.Min(ratios), slices.Max(ratios))
		}
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
