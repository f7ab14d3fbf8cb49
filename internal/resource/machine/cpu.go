package machine

import (
	"fmt"
	"io/fs"
	"path"
	"runtime"
	"syscall"
	"time"
)

// Cores returns the seconds of CPU time that this process may use per second. Unlike GOMAXPROCS, it can be a fraction.
func Cores(root fs.FS) float64 {
	cores := float64(runtime.NumCPU())
	for _, dir := range cgroupDirectories(root, "cpu") {
		quota, period := field(root, path.Join(dir, "cpu.cfs_quota_us"), ""), field(root, path.Join(dir, "cpu.cfs_period_us"), "")
		if text, err := fs.ReadFile(root, path.Join(dir, "cpu.max")); err == nil {
			_, _ = fmt.Sscan(string(text), &quota, &period) // "max" leaves both 0
		}
		if quota > 0 && period > 0 {
			cores = min(cores, float64(quota)/float64(period))
		}
	}
	return cores
}

// CPUTime returns the CPU time that this process has used, or 0 if it is unknown.
func CPUTime() time.Duration {
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return 0
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
