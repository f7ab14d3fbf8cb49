package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// quotaPeriod is short, because a server that has used its quota stops until the period ends.
const quotaPeriod = 20 * time.Millisecond

// machine is a control group that limits the CPU time of its servers.
type machine struct {
	r    harness.Reporter
	dir  string
	pids []int // of the servers, without their children
}

// defaultCgroup returns the root of the cpu controller.
func defaultCgroup() string {
	if _, err := os.Stat("/sys/fs/cgroup/cpu/cpu.cfs_quota_us"); err == nil {
		return "/sys/fs/cgroup/cpu"
	}
	return "/sys/fs/cgroup"
}

// newMachines creates control groups below parent. Start the servers afterwards, so that the cleanup ends them first.
func newMachines(r harness.Reporter, parent string, n int) []*machine {
	machines := make([]*machine, n)
	for i := range machines {
		dir, err := os.MkdirTemp(parent, "ssmr-capacity-")
		if err != nil {
			r.Fatalf("could not create a control group, which needs root: %v", err)
		}
		r.Cleanup(func() {
			if err := poll.Retry(5*time.Second, func() error { return os.Remove(dir) }); err != nil {
				r.Logf("could not remove a control group: %v", err)
			}
		})
		machines[i] = &machine{r: r, dir: dir}
	}
	return machines
}

func (m *machine) write(file string, value any) error {
	return os.WriteFile(filepath.Join(m.dir, file), fmt.Append(nil, value), 0)
}

// launcher returns a program that joins the control group and then becomes the given one. An ssmr node finds its control group when
// it starts.
func (m *machine) launcher(program string) string {
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
	path := filepath.Join(m.r.TempDir(), "launch")
	script := fmt.Sprintf("#!/bin/sh\necho $$ >%s && exec %s \"$@\"\n", quote(filepath.Join(m.dir, "cgroup.procs")), quote(program))
	if err := os.WriteFile(path, []byte(script), 0o755); err != nil {
		m.r.Fatal(err)
	}
	return path
}

// adopt moves a running server into the control group, and then the children that it already has.
func (m *machine) adopt(pid int) {
	m.pids = append(m.pids, pid)
	err := m.write("cgroup.procs", pid)
	children, readErr := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	if err := errors.Join(err, readErr); err != nil {
		m.r.Fatal(err)
	}
	for child := range strings.FieldsSeq(string(children)) {
		_ = m.write("cgroup.procs", child) // it may have exited
	}
}

// setQuota limits the machine to a number of cores. Zero removes the limit.
func (m *machine) setQuota(cores float64) {
	period, v1, v2 := quotaPeriod.Microseconds(), "-1", "max"
	if cores > 0 {
		v1 = strconv.Itoa(int(cores * float64(period)))
		v2 = v1
	}
	_, err := os.Stat(filepath.Join(m.dir, "cpu.max"))
	if err == nil {
		err = m.write("cpu.max", fmt.Sprint(v2, " ", period))
	} else {
		err = errors.Join(m.write("cpu.cfs_period_us", period), m.write("cpu.cfs_quota_us", v1))
	}
	if err != nil {
		m.r.Fatalf("could not set a CPU quota: %v", err)
	}
}

// cpuTime returns the CPU time that the machine's servers have used.
func (m *machine) cpuTime() time.Duration { return harness.ProcessorTime(m.pids) }
