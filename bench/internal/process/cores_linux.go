package process

import "golang.org/x/sys/unix"

// Cores returns the numbers of the cores that this process may run on, or nil if they are unknown.
func Cores() (cores []int) {
	var allowed unix.CPUSet
	if unix.SchedGetaffinity(0, &allowed) != nil {
		return nil
	}
	for core := 0; len(cores) < allowed.Count(); core++ {
		if allowed.IsSet(core) {
			cores = append(cores, core)
		}
	}
	return cores
}
