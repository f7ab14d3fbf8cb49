package oracle

import (
	"bytes"
	"os"
	"runtime/metrics"
	"strconv"
)

// What is ready to run waits for a processor where this process, or others of the machine, keep them busy: so do clients' statements.
// Measured with three nodes on two cores: 2 of 100 goroutines wait for longer than lateAfter while there are no clients, and 15 while eight
// of them send one statement after another.
const (
	lateAfter = 0.0005 // seconds
	lateMost  = 0.1    // the share from which on the processors count as busy
)

// Where other processes keep the processors busy, it is mostly threads that wait, which the runtime does not tell. So the
// share of their time in which they work counts, too: clients that would go faster keep it near nine tenths.
const (
	usedLeast = 0.65 // up to which they have room
	usedMost  = 0.8  // from which on they count as busy
)

// crowd tells how busy the processors are.
type crowd struct {
	sample     [1]metrics.Sample
	late, used recentShare // of goroutines, and of the processors' time
}

// recentShare is the share that one counter has of another's growth. What is older counts less and less.
type recentShare struct {
	lastPart, lastAll uint64
	part, all         float64
}

// take returns the share, now that the counters have come so far.
func (s *recentShare) take(part, all uint64) float64 {
	const kept = 0.8
	s.part = kept*s.part + float64(part-min(part, s.lastPart))
	s.all = kept*s.all + float64(all-min(all, s.lastAll))
	if s.lastPart, s.lastAll = part, all; s.all == 0 {
		return 0
	}
	return s.part / s.all
}

// look returns how busy they have been lately, from 0 to 1.
func (c *crowd) look() float64 {
	c.sample[0].Name = "/sched/latencies:seconds"
	metrics.Read(c.sample[:])
	if c.sample[0].Value.Kind() != metrics.KindFloat64Histogram {
		return 1 // nobody knows
	}
	stat, _ := os.ReadFile("/proc/stat") // of Linux alone
	return max(c.take(c.sample[0].Value.Float64Histogram()), c.takeTimes(stat))
}

// take compares a histogram of all waits with that of the last look.
func (c *crowd) take(h *metrics.Float64Histogram) float64 {
	all, late := uint64(0), uint64(0)
	for i, n := range h.Counts {
		all += n
		if h.Buckets[i] >= lateAfter {
			late += n
		}
	}
	return min(1, c.late.take(late, all)/lateMost)
}

// takeTimes compares the times of all processors, the first line of /proc/stat (proc(5)), with those of the last look.
func (c *crowd) takeTimes(stat []byte) float64 {
	const idle, guest = 4, 9 // fields; the time of guests is in that of users, too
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
	if c.used.lastAll == 0 { // all since the machine's start
		c.used.lastPart, c.used.lastAll = used, all
	}
	return min(1, max(0, c.used.take(used, all)-usedLeast)/(usedMost-usedLeast))
}
