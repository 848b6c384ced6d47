package main

import (
	"fmt"
	"os"
	"regexp"
	"syscall"
	"testing"
)

// A core dump would have API keys. Services turn them off, and their use of memory can still be read.
func TestServicesWriteNoCoreDump(t *testing.T) {
	t.Parallel()
	for name, args := range services(t) {
		t.Run(name, func(t *testing.T) {
			cmd := process(t)
			cmd.Path = "/bin/sh"
			cmd.Args = append([]string{"sh", "-c", `ulimit -c "$(ulimit -H -c)"; exec "$0" "$@"`, os.Args[0]}, args...)
			if os.Getuid() == 0 { // else root would own the process's files in any case
				cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Gid: 65534, NoSetGroups: true}}
			}
			start(t, cmd, "msg=ready")
			defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
			folder := fmt.Sprintf("/proc/%d/", cmd.Process.Pid)
			for file, want := range map[string]string{"limits": `Max core file size +0 +0 `, "status": `VmRSS:\s+\d+`} {
				if text, err := os.ReadFile(folder + file); err != nil || !regexp.MustCompile(want).Match(text) {
					t.Errorf("%s does not match %q: %v\n%s", file, want, err, text)
				}
			}
			// Linux gives the files of a process that is not dumpable to root.
			info, err := os.Stat(folder + "status")
			if err != nil {
				t.Fatal(err)
			}
			if owner := info.Sys().(*syscall.Stat_t); owner.Uid != 0 || owner.Gid != 0 {
				t.Error("the process is dumpable")
			}
		})
	}
}
