package cpu

import (
	"math"
	"testing"
	"testing/fstest"
	"time"
)

func TestQuota(t *testing.T) {
	for name, test := range map[string]struct {
		groups string
		files  map[string]string
		want   float64
	}{
		"no cgroups":  {"", nil, math.Inf(1)},
		"no limit":    {"0::/\n", map[string]string{"cpu.max": "max 100000\n"}, math.Inf(1)},
		"a container": {"0::/\n", map[string]string{"cpu.max": "50000 100000\n"}, 0.5},
		"a parent's limit": {
			"0::/a/b\n", map[string]string{"a/b/cpu.max": "300000 100000\n", "a/cpu.max": "75000 50000\n"}, 1.5,
		},
		"v1, mounted at the group": {
			"3:cpuset:/x\n2:cpu,cpuacct:/pod/1\n0::/\n",
			map[string]string{"cpu/cpu.cfs_quota_us": "25000\n", "cpu/cpu.cfs_period_us": "100000\n"}, 0.25,
		},
		"v1 without a limit": {
			"1:cpu:/\n", map[string]string{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}, math.Inf(1),
		},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(test.groups)}}
		for file, text := range test.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := quota(root); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}

func TestUsageDoesNotDependOnHowOftenItIsRead(t *testing.T) {
	for _, step := range []time.Duration{10 * time.Millisecond, time.Second} {
		var m Meter
		for passed := time.Duration(0); passed <= 3*time.Second; passed += step {
			m.observe(time.Unix(1, 0).Add(passed), time.Hour+passed*3/2)
		}
		if math.Abs(m.cores-1.5) > 0.01 {
			t.Errorf("read every %v: got %v cores, want 1.5", step, m.cores)
		}
	}
}
