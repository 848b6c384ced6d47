package cpu

import (
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
)

// quota returns the lowest CPU limit, in cores, of the process's cgroup and its parents, or
// infinity. GOMAXPROCS follows that limit too, but rounds it up to two cores or more.
func quota(root fs.FS) float64 {
	lowest := math.Inf(1)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		switch f := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(f) < 3:
		case f[1] == "":
			lowest = min(lowest, lowestLimit(root, "sys/fs/cgroup", f[2], "cpu.max"))
		case slices.Contains(strings.Split(f[1], ","), "cpu"): // cgroup v1
			lowest = min(lowest, lowestLimit(root, "sys/fs/cgroup/cpu", f[2], "cpu.cfs_quota_us", "cpu.cfs_period_us"))
		}
	}
	return lowest
}

// lowestLimit reads a quota and a period from the files of a group and of each parent. A container
// may see its own group as the root, so missing directories are skipped.
func lowestLimit(root fs.FS, mount, group string, files ...string) float64 {
	lowest := math.Inf(1)
	for dir := path.Join("/", group); ; dir = path.Dir(dir) {
		var texts []string
		for _, name := range files {
			text, _ := fs.ReadFile(root, path.Join(mount, dir, name))
			texts = append(texts, string(text))
		}
		var allowed, period float64
		if _, err := fmt.Sscan(strings.Join(texts, " "), &allowed, &period); err == nil && allowed > 0 {
			lowest = min(lowest, allowed/period)
		}
		if dir == "/" {
			return lowest
		}
	}
}
