package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

type options struct {
	workloads, requests, routings []string
	sizes, clients                []int
	placement                     string
	tenants, runs                 int
	skew, quota                   float64
	time                          time.Duration
	idle                          bool
	// These are paths. All but cgroup may be empty.
	cgroup, server, profileDir, chart string
}

func parseOptions() options {
	o := options{workloads: []string{"serial"}, requests: []string{page, write}, routings: []string{"random"}, sizes: []int{3, 6, 12}, clients: []int{16}, placement: "advice"}
	choicesFlag(&o.workloads, "workloads", "workloads", slices.Sorted(maps.Keys(workloads))...)
	choicesFlag(&o.requests, "requests", "kinds of requests", page, write)
	choicesFlag(&o.routings, "routing", "nodes that get a tenant's requests", "random", "leader")
	countsFlag(&o.sizes, "nodes", "sizes of the clusters")
	countsFlag(&o.clients, "clients", "numbers of clients for each server; PostgreSQL uses only the first")
	flag.Func("placement", "how ssmr's tenants are spread: advice (default), automatic or none", func(text string) error {
		o.placement = text
		return checkChoice(text, "advice", "automatic", "none")
	})
	flag.IntVar(&o.tenants, "tenants", 600, "number of tenants")
	flag.Float64Var(&o.skew, "skew", 1, "inequality of the tenants; the busiest of 600 gets 4 % of the requests with 2, and 12 % with 3")
	flag.Float64Var(&o.quota, "quota", 0.12, "cores for each server")
	flag.DurationVar(&o.time, "time", 8*time.Second, "length of one measurement")
	flag.IntVar(&o.runs, "runs", 1, "number of runs, each on new clusters")
	flag.BoolVar(&o.idle, "idle", false, "also measure the CPU time of idle servers")
	flag.StringVar(&o.cgroup, "cgroup", defaultCgroup(), "control group in which those of the servers are created")
	flag.StringVar(&o.server, "server", "", "ssmr-server binary to measure instead of this checkout's")
	flag.StringVar(&o.profileDir, "profile-dir", "", "existing directory that receives a CPU profile of each node")
	flag.StringVar(&o.chart, "chart", "", "SVG file that receives a chart of the ratios")
	flag.Parse()
	return o
}

func checkChoice(text string, choices ...string) error {
	if !slices.Contains(choices, text) {
		return fmt.Errorf("%q is none of %s", text, strings.Join(choices, ", "))
	}
	return nil
}

func choicesFlag(list *[]string, name, usage string, choices ...string) {
	usage = fmt.Sprintf("comma-separated %s, of %s (default %s)", usage, strings.Join(choices, ", "), strings.Join(*list, ","))
	flag.Func(name, usage, func(text string) error {
		*list = strings.Split(text, ",")
		for _, item := range *list {
			if err := checkChoice(item, choices...); err != nil {
				return err
			}
		}
		return nil
	})
}

func countsFlag(list *[]int, name, usage string) {
	flag.Func(name, fmt.Sprintf("comma-separated %s (default %v)", usage, *list), func(text string) error {
		*list = nil
		for item := range strings.SplitSeq(text, ",") {
			n, err := strconv.Atoi(item)
			if err != nil || n < 1 {
				return fmt.Errorf("%q is not a positive number", item)
			}
			*list = append(*list, n)
		}
		return nil
	})
}

func main() {
	o := parseOptions()
	r := harness.NewStandaloneReporter("capacity")
	if o.tenants < 1 || o.runs < 1 || o.skew < 1 || o.quota <= 0 || o.time <= 0 {
		r.Fatal("-tenants, -runs and -skew must be at least 1, and -quota and -time must be positive")
	}
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM)
	go func() { r.Fatal(<-interrupts) }()

	fmt.Printf("# %.2f cores for each server, %d tenants with skew %g, placement %s, %s per measurement\n", o.quota, o.tenants, o.skew, o.placement, o.time)
	out := newReport()
	for range o.runs {
		for _, name := range o.workloads {
			hasCitus := measureSystem(r, o, name, postgres, replicas, out)
			for _, size := range o.sizes {
				measureSystem(r, o, name, ssmr, size, out)
				if hasCitus && name == "keyed" && size >= replicas {
					measureSystem(r, o, name, citus, size, out)
				}
			}
		}
	}
	if o.runs > 1 {
		out.printSummary()
	}
	if o.chart != "" {
		if err := os.WriteFile(o.chart, drawChart(o, out), 0o644); err != nil {
			r.Fatal(err)
		}
	}
	if out.failed > 0 {
		r.Fatalf("%d requests failed", out.failed)
	}
}
