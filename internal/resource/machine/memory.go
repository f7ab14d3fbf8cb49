package machine

import (
	"io/fs"
	"math"
	"path"
)

// Memory returns the memory available to this process in bytes. That is the minimum of the physical memory,
// the limits of the process's cgroup and its ancestors (versions 1 and 2), and the address space limit (ulimit -v).
// The result is 0 if no limit can be determined, for example on systems other than Linux.
func Memory(root fs.FS) int64 {
	limits := []int64{field(root, "proc/meminfo", "MemTotal:") * 1024, field(root, "proc/self/limits", "Max address space")}
	for _, dir := range cgroupDirectories(root, "memory") {
		for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} { // above memory.high, the kernel throttles the process
			limits = append(limits, field(root, path.Join(dir, file), ""))
		}
	}
	limit := int64(math.MaxInt64)
	for _, bytes := range limits {
		if bytes > 0 {
			limit = min(limit, bytes)
		}
	}
	if limit == math.MaxInt64 {
		return 0
	}
	return limit
}
