package machine

import (
	"testing"
	"testing/fstest"
)

func TestMachineMemory(t *testing.T) {
	const meminfo = "MemTotal:       24000000 kB\nMemFree:        1 kB\n"
	const unlimited = "Limit                     Soft Limit           Hard Limit           Units     \n" +
		"Max address space         unlimited            unlimited            bytes     \n"
	for _, c := range []struct {
		name  string
		files map[string]string
		want  int64
	}{
		{"nothing is known", nil, 0},
		{"a machine", map[string]string{"proc/meminfo": meminfo, "proc/self/limits": unlimited}, 24000000 * 1024},
		{"ulimit -v", map[string]string{
			"proc/meminfo": meminfo, "proc/self/limits": "Max address space         8000000000           8000000000           bytes     \n",
		}, 8000000000},
		{"cgroup 2", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/system.slice/ssmr.service\n",
			"sys/fs/cgroup/system.slice/ssmr.service/memory.max": "max\n", "sys/fs/cgroup/system.slice/memory.max": "3000000000\n",
		}, 3000000000},
		{"cgroup 2 that throttles", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/a/b\n",
			"sys/fs/cgroup/a/b/memory.max": "3000000000\n", "sys/fs/cgroup/a/b/memory.high": "max\n", "sys/fs/cgroup/a/memory.high": "1000000000\n",
		}, 1000000000},
		{"cgroup 2 of a container", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "2000000000\n",
		}, 2000000000},
		{"cgroup 1", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "5:cpu,cpuacct:/\n4:hugetlb,memory:/docker/x\n",
			"sys/fs/cgroup/memory/memory.limit_in_bytes": "1000000000\n",
		}, 1000000000},
		{"cgroup 1 without a limit", map[string]string{
			"proc/meminfo": meminfo, "proc/self/cgroup": "4:memory:/x\n", "sys/fs/cgroup/memory/x/memory.limit_in_bytes": "9223372036854771712\n",
		}, 24000000 * 1024},
	} {
		root := fstest.MapFS{}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := Memory(root); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
