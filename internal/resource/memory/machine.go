package memory

import (
	"bufio"
	"bytes"
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// SystemLimit returns the memory available to this process in bytes. That is the minimum of the physical memory,
// the limits of the process's cgroup and its ancestors (versions 1 and 2), and the address space limit (ulimit -v).
// root is the file system rooted at "/". The result is 0 if no limit can be determined, for example on systems
// other than Linux.
func SystemLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	for _, bytes := range append(cgroupLimits(root),
		field(root, "proc/meminfo", "MemTotal:")*1024, field(root, "proc/self/limits", "Max address space")) {
		if bytes > 0 {
			limit = min(limit, bytes)
		}
	}
	if limit == math.MaxInt64 {
		return 0
	}
	return limit
}

// field returns the number that follows label on the first line of file that starts with label, or 0 if there is
// none.
func field(root fs.FS, file, label string) int64 {
	text, _ := fs.ReadFile(root, file)
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		if rest, ok := strings.CutPrefix(lines.Text(), label); ok {
			number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
			n, _ := strconv.ParseInt(number, 10, 64) // "unlimited" yields 0
			return n
		}
	}
	return 0
}

// cgroupLimits returns the memory limits of the process's cgroup and all its ancestors. Inside a container,
// /proc/self/cgroup may name a path on the host, which does not exist in the container. In that case the container's
// limit is found in the root cgroup.
func cgroupLimits(root fs.FS) []int64 {
	text, _ := fs.ReadFile(root, "proc/self/cgroup")
	var limits []int64
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		parts := strings.SplitN(lines.Text(), ":", 3) // number:controllers:path
		if len(parts) != 3 {
			continue
		}
		dir, files := "sys/fs/cgroup", []string{"memory.max", "memory.high"} // above memory.high, the kernel throttles the process
		if strings.Contains(","+parts[1]+",", ",memory,") {
			dir, files = "sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if parts[1] != "" {
			continue
		}
		for at := path.Clean("/" + parts[2]); ; at = path.Dir(at) {
			for _, file := range files {
				limits = append(limits, field(root, path.Join(dir, at, file), ""))
			}
			if at == "/" {
				break
			}
		}
	}
	return limits
}
