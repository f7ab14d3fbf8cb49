package main

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// system is a database under test.
type system struct {
	name, host, user, database string
	protocol                   string          // as for pgbench -M
	sslmode                    string          // empty means "disable"
	pids                       []int           // process IDs of the servers
	hosts                      []string        // addresses of all nodes (ssmr only)
	nodes                      []*harness.Node // ssmr only
}

func (s system) dsn() string {
	return fmt.Sprintf("postgres://%s@%s/%s?sslmode=disable", s.user, s.host, s.database)
}

// result holds the measurements of one pgbench run.
type result struct {
	tps     float64 // transactions per second, excluding connection time
	done    float64 // transactions that pgbench has completed
	latency float64 // mean, milliseconds
	retries float64 // mean serialization failures per transaction
	failed  float64 // percentage of failed transactions, if retries are off
	// cpuMillis is the servers' CPU time per transaction, in milliseconds.
	cpuMillis float64
}

var (
	tpsLine     = regexp.MustCompile(`tps = ([0-9.]+) \(without initial connection time\)`)
	latencyLine = regexp.MustCompile(`latency average = ([0-9.]+) ms`)
	retriesLine = regexp.MustCompile(`total number of retries: ([0-9]+)`)
	doneLine    = regexp.MustCompile(`number of transactions actually processed: ([0-9]+)`)
	failedLine  = regexp.MustCompile(`number of failed transactions: ([0-9]+)`)
)

// measure runs a script with pgbench or sysbench for the given time, and also measures the servers' CPU time.
func measure(r *reporter, s system, sc script, clients int, length time.Duration) (res result, err error) {
	before := harness.ProcessorTime(s.pids)
	if sc.sysbench != "" {
		res, err = runSysbench(s, sc, clients, length)
	} else {
		res, err = pgbench(r, s, sc, clients, length)
	}
	res.cpuMillis = ms(harness.ProcessorTime(s.pids)-before) / max(res.tps*length.Seconds(), 1)
	return res, err
}

// pgbench runs a script with pgbench for the given time and parses the output.
func pgbench(r *reporter, s system, sc script, clients int, length time.Duration) (result, error) {
	what := []string{"-b", sc.builtin, "--max-tries", "1"}
	if sc.builtin == "" {
		file := filepath.Join(r.TempDir(), sc.name+".sql")
		if err := os.WriteFile(file, []byte(sc.text), 0o644); err != nil {
			return result{}, err
		}
		what = []string{"-f", file, "--max-tries", "1000"}
	}
	host, port, err := net.SplitHostPort(s.host)
	if err != nil {
		return result{}, err
	}
	seconds := max(1, int(length.Seconds()))
	protocol := s.protocol
	if sc.simple {
		protocol = "simple"
	}
	cmd := exec.Command("pgbench", append(what, "-n", "-M", protocol, "-c", strconv.Itoa(clients), "-j", strconv.Itoa(min(clients, 2)),
		"-T", strconv.Itoa(seconds), "-h", host, "-p", port, "-U", s.user, s.database)...)
	cmd.Env = append(os.Environ(), "PGSSLMODE="+cmp.Or(s.sslmode, "disable"), "PGGSSENCMODE=disable")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return result{}, fmt.Errorf("pgbench: %w\n%s", err, out)
	}
	var failed float64
	if m := failedLine.FindSubmatch(out); m != nil && string(m[1]) != "0" {
		if sc.builtin == "" {
			return result{}, fmt.Errorf("pgbench: %s transactions failed", m[1])
		}
		failed, _ = strconv.ParseFloat(string(m[1]), 64)
	}
	if m := doneLine.FindSubmatch(out); m != nil && string(m[1]) == "0" {
		return result{}, nil // a very slow system may complete no transaction
	}
	tps, latency := tpsLine.FindSubmatch(out), latencyLine.FindSubmatch(out)
	if tps == nil || latency == nil {
		return result{}, fmt.Errorf("could not find results in pgbench output:\n%s", out)
	}
	var res result
	if done := doneLine.FindSubmatch(out); done != nil {
		res.done, _ = strconv.ParseFloat(string(done[1]), 64)
	}
	res.tps, _ = strconv.ParseFloat(string(tps[1]), 64)
	res.latency, _ = strconv.ParseFloat(string(latency[1]), 64)
	if retries := retriesLine.FindSubmatch(out); retries != nil {
		n, _ := strconv.ParseFloat(string(retries[1]), 64)
		res.retries, res.failed = n/max(res.done, 1), 100*failed/max(res.done+failed, 1)
	}
	return res, nil
}
