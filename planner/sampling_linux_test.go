package planner

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

// BenchmarkSampling compares the CPU time of point reads without a sampler, under heavy traffic, and with every read
// sampled. Heavy traffic means that the reads keep one core busy. The session under test gets only a part of a core, so
// its sampler gets that part of the default rate.
//
// The partitions take no time here. Garbage is collected between the runs, because an assist would be charged to a
// random one.
func BenchmarkSampling(b *testing.B) {
	random := testrand.New(b)
	const reads, defaultRate = 200, 1000
	var sessions [3]session.Session
	var params []datum.Datum
	open := func(i int, sampler *workload.Sampler) {
		sessions[i], params = preparedWithSampler(b, "SELECT n FROM t WHERE id = $1", sampler)
	}
	open(0, nil)
	open(1, nil)
	open(2, workload.NewSampler(workload.Config{Rate: 1 << 40}))
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	var times [3]time.Duration
	rounds := 0
	round := func() {
		for _, i := range random.Perm(len(sessions)) {
			start := threadTime()
			for range reads {
				runPrepared(b, sessions[i], params)
			}
			times[i] += threadTime() - start
		}
		if rounds++; rounds%100 == 0 {
			runtime.GC()
		}
	}
	warmUp := func() (coreShare float64) {
		start := time.Now()
		for time.Since(start) < 2*time.Second {
			round()
		}
		coreShare = float64(times[1]) / float64(time.Since(start))
		times, rounds = [3]time.Duration{}, 0
		return coreShare
	}
	sampler := workload.NewSampler(workload.Config{Rate: 1 + int64(defaultRate*warmUp())})
	go sampler.Run(b.Context())
	open(1, sampler)
	warmUp()
	for b.Loop() {
		round()
	}
	n := float64(rounds * reads)
	b.ReportMetric(float64(times[0])/n, "ns/read")
	b.ReportMetric(100*(float64(times[1])/float64(times[0])-1), "%overhead")
	b.ReportMetric(float64(times[2]-times[0])/n, "ns/sample")
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}
