package machine

import (
	"runtime"
	"testing"
	"testing/fstest"
)

func TestCores(t *testing.T) {
	all := float64(runtime.NumCPU())
	for name, test := range map[string]struct {
		files map[string]string
		want  float64
	}{
		"not Linux":   {nil, all},
		"no limit":    {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/cpu.max": "max 100000\n"}, all},
		"large quota": {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/cpu.max": "900000000 100000\n"}, all},
		"ancestor": {map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/cpu.max": "25000 100000\n", "sys/fs/cgroup/a/b/cpu.max": "10000 20000\n",
		}, 0.25},
		"version 1": {map[string]string{
			"proc/self/cgroup": "3:cpuset:/x\n2:cpu,cpuacct:/a\n", "sys/fs/cgroup/cpu/cpu.cfs_quota_us": "-1\n", "sys/fs/cgroup/cpu/cpu.cfs_period_us": "100000\n",
			"sys/fs/cgroup/cpu/a/cpu.cfs_quota_us": "50000\n", "sys/fs/cgroup/cpu/a/cpu.cfs_period_us": "100000\n",
		}, 0.5},
	} {
		root := make(fstest.MapFS)
		for file, text := range test.files {
			root[file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := Cores(root); got != test.want {
			t.Errorf("%s: got %g cores, want %g", name, got, test.want)
		}
	}
}
