package main

import (
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// sysbenchScripts are sysbench's OLTP transactions: ten point lookups and four range queries, followed in
// read_write by four writes.
var sysbenchScripts = []script{{name: "read_only", sysbench: "oltp_read_only"}, {name: "read_write", sysbench: "oltp_read_write"}}

func wantsSysbench(only []string) bool {
	return strings.Contains(strings.Join(only, ","), "read_")
}

// loadSysbench runs sysbench to create and fill its tables. It returns false if sysbench is not installed.
func (c *comparison) loadSysbench() bool {
	if _, err := exec.LookPath("sysbench"); err != nil {
		c.r.Logf("sysbench is not installed: skipping read_only and read_write (Debian: apt-get install sysbench)")
		return false
	}
	for _, s := range c.systems {
		if _, err := sysbench(s, sysbenchScripts[0].sysbench, 1, "prepare"); err != nil {
			c.r.Fatalf("loading sysbench's tables into %s: %v", s.name, err)
		}
	}
	return true
}

func sysbench(s system, name string, clients int, command string, more ...string) ([]byte, error) {
	host, port, err := net.SplitHostPort(s.host)
	if err != nil {
		return nil, err
	}
	args := []string{name, "--db-driver=pgsql", "--pgsql-host=" + host, "--pgsql-port=" + port, "--pgsql-user=" + s.user, "--pgsql-db=" + s.database,
		"--tables=4", "--table-size=25000", "--rand-type=uniform", "--threads=" + strconv.Itoa(clients)}
	if s.protocol != "prepared" {
		args = append(args, "--db-ps-mode=disable")
	}
	out, err := exec.Command("sysbench", append(append(args, more...), command)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("sysbench: %w\n%s", err, out)
	}
	return out, err
}

var (
	sysbenchDone    = regexp.MustCompile(`transactions: +([0-9]+) +\(([0-9.]+) per sec`)
	sysbenchIgnored = regexp.MustCompile(`ignored errors: +([0-9]+)`)
	sysbenchLatency = regexp.MustCompile(`avg: +([0-9.]+)`)
)

// runSysbench measures one sysbench workload. sysbench retries a failed transaction with different values.
func runSysbench(s system, sc script, clients int, length time.Duration) (result, error) {
	out, err := sysbench(s, sc.sysbench, clients, "run", "--time="+strconv.Itoa(max(1, int(length.Seconds()))))
	if err != nil {
		return result{}, err
	}
	done, ignored, latency := sysbenchDone.FindSubmatch(out), sysbenchIgnored.FindSubmatch(out), sysbenchLatency.FindSubmatch(out)
	if done == nil || ignored == nil || latency == nil {
		return result{}, fmt.Errorf("could not find results in sysbench output:\n%s", out)
	}
	number := func(b []byte) float64 {
		n, _ := strconv.ParseFloat(string(b), 64)
		return n
	}
	return result{tps: number(done[2]), latency: number(latency[1]), retries: number(ignored[1]) / max(number(done[1]), 1)}, nil
}
