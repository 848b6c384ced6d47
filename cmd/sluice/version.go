package main

import (
	_ "embed"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

// versionFile has the version of all that is released: program, package, image, chart and clients.
//
//go:embed VERSION
var versionFile string

// The linker sets these variables for releases: see deploy/image/build. They are empty in other builds, so use currentVersion.
var (
	commit string
	date   string // of the commit
)

// dirty follows the commit of a program that was built with uncommitted changes.
const dirty = "-dirty"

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
	v := versionJSON{Version: strings.TrimSpace(versionFile), Commit: commit, Date: date, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH}
	if info, ok := debug.ReadBuildInfo(); ok && v.Commit == "" {
		v.Commit, v.Date = commitOf(info)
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
	var output cli.OutputFlag
	cmd := &cobra.Command{
		Use:     "version",
		Short:   "Print the version",
		Example: `  sluice version -o json`,
		Args:    cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := currentVersion()
			if err := output.Check(); err != nil {
				return err
			}
			return output.PrintLine(cmd.OutOrStdout(), v, v.String())
		},
	}
	output.Add(cmd)
	return cmd
}

// programVersion returns the version that nodes report to operators, in `sluice status`, metrics and traces.
func programVersion() string { return currentVersion().withCommit() }

// withCommit returns the version with the short commit, as 1.2.3+0123456789ab or 1.2.3+0123456789ab-dirty, so that builds of
// one version can be told apart during an upgrade. If the commit is not known, it returns the version alone.
func (v versionJSON) withCommit() string {
	if v.Commit == "" {
		return v.Version
	}
	short := fmt.Sprintf("%s+%.12s", v.Version, strings.TrimSuffix(v.Commit, dirty))
	if strings.HasSuffix(v.Commit, dirty) {
		return short + dirty
	}
	return short
}

// pseudoVersion matches the version that Go gives a module at a commit without a tag. The group is the short commit.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

// commitOf returns the commit that Go wrote into a binary, and the commit's time in RFC 3339. After `go install MODULE@COMMIT` it
// returns the short commit and no time. Both are empty if info, which must not be nil, has no commit.
func commitOf(info *debug.BuildInfo) (commit, date string) {
	if m := pseudoVersion.FindStringSubmatch(info.Main.Version); m != nil {
		commit = m[1]
	}
	var suffix string
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			commit = s.Value
		case s.Key == "vcs.time":
			date = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			suffix = dirty
		}
	}
	return commit + suffix, date
}
