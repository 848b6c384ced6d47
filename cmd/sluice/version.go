package main

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// The linker sets these variables for releases: see deploy/image/build. They are empty in other builds, so use
// programVersion and fromGit.
var (
	version string
	commit  string
	date    string // of the commit
)

// versionJSON is the version as `version -o json` prints it.
type versionJSON struct {
	Version string `json:"version"`
	Commit  string `json:"commit,omitempty"`
	Date    string `json:"date,omitempty"`
	Go      string `json:"go"`
	OS      string `json:"os"`
	Arch    string `json:"arch"`
}

// currentVersion returns the version of this program.
func currentVersion() versionJSON {
	v := versionJSON{Version: programVersion(), Commit: commit, Date: date, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	if v.Commit == "" {
		v.Commit, v.Date = fromGit()
	}
	return v
}

// String returns the line that `sluice version` and `sluice --version` print.
func (v versionJSON) String() string {
	known := slices.DeleteFunc([]string{"sluice", v.Version, v.Commit, v.Date}, func(s string) bool { return s == "" })
	return fmt.Sprintf("%s (%s, %s/%s)", strings.Join(known, " "), v.Go, v.OS, v.Arch)
}

// newVersion returns the command `sluice version`.
func newVersion() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: `  sluice version -o json`,
		Args:    onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, v := outputFlag{format: output}, currentVersion()
			if err := o.check(); err != nil {
				return err
			}
			return o.printLine(cmd.OutOrStdout(), v, v.String())
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", outputUsage)
	return cmd
}

// programVersion returns the version of the release, or the module's version that Go wrote into the binary, as `go
// install` makes it do. Without either it returns "devel".
func programVersion() string {
	info, _ := debug.ReadBuildInfo()
	return versionOf(version, info)
}

// versionOf returns linked if it is not empty, else the version in info, else "devel". info may be nil.
func versionOf(linked string, info *debug.BuildInfo) string {
	switch {
	case linked != "":
		return linked
	case info == nil || info.Main.Version == "" || info.Main.Version == "(devel)":
		return "devel"
	}
	return info.Main.Version
}

// fromGit returns the commit that the program was built from, and the commit's time, as Go wrote them into the
// binary. Both are empty if it was not built in a git work tree.
func fromGit() (commit, date string) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "", ""
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			commit = s.Value
		case "vcs.time":
			date = s.Value
		}
	}
	return commit, date
}
