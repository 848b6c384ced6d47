package main

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// Exit codes of `sluice status`, for scripts that wait until a cluster is healthy. They differ from those of other
// commands.
const (
	exitUnreachable = 1
	exitUnhealthy   = 2
)

const statusHelp = `Status shows how all members of a cluster are. The first line says whether all is well, and
whether all requests are answered; problems follow. The table has for each member:

  held      partitions that it decides for
  waiting   of these, those that it may not decide for at the moment: calls wait
  copies    partitions that it has a copy of, in case their holder dies
  uncopied  held partitions of which no other member has a copy
  lag       how far behind its copies are
  keys      how many it has in memory

For a former member uptime says how long ago it left or vanished. -o json has more of each.

A cluster is healthy if
  - all members answer, serve and agree. They have two minutes to follow a change of the policy
  - each partition is held and permitted, and has a copy if there is more than one member
  - no member has a full table of keys, has refused its policy, has wrong or old rules by xDS,
    or has counts that it cannot write to its disk
  - with key_lookup, the application answers in time, and its entries are valid
  - no member has vanished, without leaving, in the last 24 hours. If one is gone for good, run
    sluice forget. Nodes that run as ratelimit miss one only until another has started

Nodes that have all restarted miss nobody: say with --members how many there should be.

It exits with 0 if the cluster is healthy, 1 if no node can be asked, and 2 if it is not
healthy. With --watch it exits with 0 when it is interrupted.`

// newStatus returns the command `sluice status`.
func newStatus() *cobra.Command {
	var (
		flags    nodeFlags
		watch    watchFlags
		expected int
	)
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show how the nodes of a cluster are",
		Long:  statusHelp,
		Example: `  sluice status
  sluice status --admin 10.0.0.2:7090 -o json
  sluice status --watch
  until sluice status --members 3; do sleep 1; done    # after a restart: wait for the cluster`,
		Args: onlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if expected < 0 {
				return unreachable(cmd, fmt.Errorf("--members: is %d, must not be negative", expected))
			}
			nodes, err := flags.connect(cmd.Context())
			if err != nil {
				return unreachable(cmd, err)
			}
			defer nodes.Close()
			var s statusJSON
			err = watch.run(cmd, &flags.output, func(w io.Writer) error {
				resp, err := adminv1.NewAdminServiceClient(nodes).Members(cmd.Context(), new(adminv1.MembersRequest))
				if err != nil {
					return err
				}
				s = statusOf(resp, expected)
				return flags.output.print(w, s, s.print)
			})
			switch {
			case watch.on:
				return err
			case err != nil:
				return unreachable(cmd, err)
			case !s.Healthy:
				return exitError(exitUnhealthy)
			}
			return nil
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return unreachable(cmd, explainFlag(cmd, err)) })
	flags.addForOperators(cmd)
	cmd.Flags().IntVar(&expected, "members", 0, "how many members there should be; 0: those that are there, and those that vanished lately")
	watch.add(cmd)
	return cmd
}

// unreachable prints err, and returns an exitError for a cluster whose state is not known: a flag is wrong, or no
// node could be asked.
func unreachable(cmd *cobra.Command, err error) error {
	fmt.Fprintln(cmd.ErrOrStderr(), "sluice:", withOrigin(cmd.Flags(), err))
	return exitError(exitUnreachable)
}

// print writes the status to w as text: the verdict, the problems, and a table of present and former members.
func (s statusJSON) print(w io.Writer) {
	verdict, numbers, _ := strings.Cut(s.headline, "; ")
	fmt.Fprintln(w, verdict)
	printWrapped(w, "", numbers)
	for _, p := range s.Problems {
		printProblem(w, p)
	}
	for _, note := range s.Notes {
		printWrapped(w, "  ", "note: "+note)
	}
	fmt.Fprintln(w)
	rows := [][]string{{"name", "state", "address", "uptime", "held", "waiting", "copies", "uncopied", "lag", "keys"}}
	for _, m := range s.Members {
		if m.Error != "" {
			rows = append(rows, []string{m.Name, "no answer", dash(m.GRPC), "-", "-", "-", "-", "-", "-", "-"})
			continue
		}
		rows = append(rows, []string{
			m.Name, m.State, dash(m.GRPC), brief(millis(m.UptimeMS)), fmt.Sprint(m.Held), fmt.Sprint(m.Waiting), fmt.Sprint(m.Copies),
			fmt.Sprint(m.Uncopied), fmt.Sprintf("%dms", m.CopyLagMS), fmt.Sprint(m.Keys),
		})
	}
	for _, f := range s.Former {
		rows = append(rows, []string{f.Name, f.State, dash(f.GRPC), health.Ago(f.GoneMS) + " ago", "-", "-", "-", "-", "-", "-"})
	}
	fmt.Fprint(w, table("", rows, 0, 2))
	gap := "\n"
	for _, m := range s.Members {
		if m.XDS != nil {
			fmt.Fprintf(w, "%sxDS of %s: %s\n", gap, m.Name, m.XDS.words)
			gap = ""
		}
	}
}

// unbroken matches what people copy from a problem, or search for.
var unbroken = regexp.MustCompile(`sluice forget \S+|line \d+`)

// printProblem writes a problem as printWrapped does, but breaks no line within a match of unbroken.
func printProblem(w io.Writer, problem string) {
	const glue = "\x00" // is no blank to printWrapped
	var lines strings.Builder
	printWrapped(&lines, "  ", unbroken.ReplaceAllStringFunc(problem, func(s string) string { return strings.ReplaceAll(s, " ", glue) }))
	fmt.Fprint(w, strings.ReplaceAll(lines.String(), glue, " "))
}
