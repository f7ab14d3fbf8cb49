package oracle

import (
	"bytes"
	"os"
	"runtime/metrics"
	"strconv"
)

// Scheduler latency indicates CPU load. If this process or others keep the CPUs busy, runnable goroutines have to
// wait, and so do client statements. In a measurement with three nodes on two cores, 2% of goroutines waited longer
// than lateThreshold when there were no clients. With eight clients sending statements back to back, 15% did.
const (
	lateThreshold    = 0.0005 // scheduler latency in seconds
	busyLateFraction = 0.1    // fraction of late goroutines at which the CPUs count as busy
)

// If other processes keep the CPUs busy, it is mostly OS threads that wait, which the Go runtime does not report.
// System-wide CPU utilization is therefore a second signal. CPU-bound clients keep it near 90%.
const (
	idleUtilization = 0.65 // up to this utilization the CPUs have spare capacity
	busyUtilization = 0.8  // from this utilization on the CPUs count as busy
)

// cpuLoadMonitor estimates how busy the machine's CPUs are. If they have spare capacity, a large placement group moves
// about ten times as fast as it would with the pauses that protect the clients of a busy machine.
type cpuLoadMonitor struct {
	sample     [1]metrics.Sample
	late, used decayingRatio // fraction of late goroutines; CPU utilization
}

// decayingRatio is the exponentially weighted ratio between the increments of two counters.
type decayingRatio struct {
	lastPart, lastAll uint64
	part, all         float64
}

// update takes the current values of both counters and returns the new ratio.
func (s *decayingRatio) update(part, all uint64) float64 {
	const kept = 0.8
	s.part = kept*s.part + float64(part-min(part, s.lastPart))
	s.all = kept*s.all + float64(all-min(all, s.lastAll))
	if s.lastPart, s.lastAll = part, all; s.all == 0 {
		return 0
	}
	return s.part / s.all
}

// measure returns the recent CPU load, from 0 (idle) to 1 (busy).
func (c *cpuLoadMonitor) measure() float64 {
	c.sample[0].Name = "/sched/latencies:seconds"
	metrics.Read(c.sample[:])
	if c.sample[0].Value.Kind() != metrics.KindFloat64Histogram {
		return 1 // metric unavailable: assume busy
	}
	stat, _ := os.ReadFile("/proc/stat") // Linux only
	return max(c.schedulerLoad(c.sample[0].Value.Float64Histogram()), c.systemLoad(stat))
}

// schedulerLoad derives a load from 0 to 1 from the change in the scheduler latency histogram since the last call.
func (c *cpuLoadMonitor) schedulerLoad(h *metrics.Float64Histogram) float64 {
	all, late := uint64(0), uint64(0)
	for i, n := range h.Counts {
		all += n
		if h.Buckets[i] >= lateThreshold {
			late += n
		}
	}
	return min(1, c.late.update(late, all)/busyLateFraction)
}

// systemLoad derives a load from 0 to 1 from the change in total CPU times since the last call. The times are the
// first line of /proc/stat; see proc(5).
func (c *cpuLoadMonitor) systemLoad(stat []byte) float64 {
	const idle, guest = 4, 9 // field indexes; guest time is already included in user time
	line, _, _ := bytes.Cut(stat, []byte("\n"))
	var used, all uint64
	for i, field := range bytes.Fields(line) {
		ticks, _ := strconv.ParseUint(string(field), 10, 64)
		if i >= guest {
			break
		}
		if all += ticks; i != idle {
			used += ticks
		}
	}
	if c.used.lastAll == 0 { // first sample: ignore the time accumulated since boot
		c.used.lastPart, c.used.lastAll = used, all
	}
	return min(1, max(0, c.used.update(used, all)-idleUtilization)/(busyUtilization-idleUtilization))
}
