package admincmd

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// Exit codes of `sluice status`, for scripts that wait until a cluster is healthy. They differ from those of other
// commands.
const (
	ExitUnreachable = 1
	exitUnhealthy   = 2
)

const statusHelp = `Show whether the cluster is healthy and whether customers are affected.

The first line starts with "healthy" or "not healthy". Customers count as affected when requests
get no decision, or when limits are not applied correctly. Each problem is listed below that line.
A problem can appear for a few seconds while a node joins or leaves. A node that is still joining
says only that, because it doesn't know the state of the others yet. This command also shows the
problems with key lookups and certificates that sluice gateway reports to the nodes, and notes the
callers that the nodes reject. It can't detect a gateway that is unable to reach the nodes.

Sluice divides keys into partitions, and each partition has a leader, which is the node that makes
its decisions. The table has these columns:

  state         serving, joining, draining (shutting down), refusing (sees fewer nodes than
                --min-members), set aside (was slow, so it only forwards calls), left (shut down
                cleanly) or down
  uptime        how long the node has been running, or how long ago it left or went down
  partitions    how many partitions the node leads
  waiting       partitions that the node leads but can't serve right now, so calls wait
  replicas      partitions of other nodes that this node can take over after a crash
  unreplicated  partitions that the node leads and that have no replica on another node
  lag           how far the replicas of the node's partitions are behind
  keys          how many keys the node has in memory, including replicas

In a narrow terminal, the columns that don't fit continue in another table. Each node's release
follows the table, and so do the zones, if the nodes have a --zone. A note says when the zones don't
protect the counts.

For a day after the cluster has started from its data directories, a second table shows when each
node's stored counts were written. Use it to check that a backup was restored.

Use -o json for more details about each node, and for a stable code for each problem.

A cluster is healthy when all of these are true:
  - Every node responds and is serving, and none is much slower than the others.
  - The nodes agree on the membership and the policy. A new policy has two minutes to roll out.
  - Every partition is being served. With two or more nodes, every partition also has a replica.
  - No node reports a problem, such as a full key table, a rejected policy file, invalid or
    outdated xDS rules, a failing disk, a failed restore, or key lookups that fail or run late.
  - No sluice gateway has reported a problem with its key lookups in the last 10 seconds.
  - No node has gone down in the last 24 hours without coming back. If a node is permanently gone,
    run sluice forget. For nodes that run as ratelimit, any new node replaces one that is down.

After a restart of all nodes, the cluster doesn't know how many nodes it had. Use --members to say
how many you expect.

The exit code is 0 if the cluster is healthy, 1 if no node can be reached, and 2 if the cluster is
not healthy. With --watch, the exit code is 0 when you interrupt the command.`

// NewStatus returns the command `sluice status`.
func NewStatus() *cobra.Command {
	var (
		flags    cli.NodeFlags
		watch    watchFlags
		expected int
	)
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether the cluster is healthy",
		Long:  statusHelp,
		Example: `  sluice status
  sluice status --admin 10.0.0.2:7090 -o json
  sluice status --watch
  until sluice status --members 3; do sleep 1; done    # wait for the cluster after a restart`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if expected < 0 {
				return unreachable(cmd, fmt.Errorf("--members: is %d, must not be negative", expected))
			}
			nodes, err := flags.Connect(cmd.Context())
			if err != nil {
				return unreachable(cmd, err)
			}
			defer nodes.Close()
			var s StatusJSON
			err = watch.run(cmd, &flags.Output, func(w io.Writer) error {
				resp, err := adminv1.NewAdminServiceClient(nodes).Members(cmd.Context(), new(adminv1.MembersRequest))
				if err != nil {
					return err
				}
				s = statusOf(resp, expected)
				return flags.Output.Print(w, s, s.print)
			})
			switch {
			case watch.on:
				return err
			case err != nil:
				return unreachable(cmd, err)
			case !s.Healthy:
				return cli.ExitError(exitUnhealthy)
			}
			return nil
		},
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return unreachable(cmd, cli.ExplainFlag(cmd, err)) })
	flags.AddForOperators(cmd)
	cmd.Flags().IntVar(&expected, "members", 0, "how many nodes you expect (0 means the current nodes plus any that went down recently)")
	watch.add(cmd)
	return cmd
}

// unreachable prints err, and returns an cli.ExitError for a cluster whose state is not known: a flag is wrong, or no
// node could be asked.
func unreachable(cmd *cobra.Command, err error) error {
	fmt.Fprintln(cmd.ErrOrStderr(), "sluice:", cli.WithOrigin(cmd.Flags(), err))
	return cli.ExitError(ExitUnreachable)
}

// print writes the status to w as text: the verdict, the problems, and a table of present and former members.
func (s StatusJSON) print(w io.Writer) {
	cli.PrintHeadline(w, s.headline)
	for _, p := range s.Problems {
		cli.PrintWrapped(w, "  - ", p)
	}
	for _, note := range s.Notes {
		cli.PrintWrapped(w, "  note: ", note)
	}
	fmt.Fprintln(w)
	silent := "no response"
	if s.joining {
		silent = "unknown"
	}
	rows := [][]string{{"name", "state", "address", "uptime", "partitions", "waiting", "replicas", "unreplicated", "lag", "keys"}}
	for _, m := range s.Members {
		if m.Error != "" {
			rows = append(rows, []string{m.Name, silent, cli.Dash(m.GRPC), "-", "-", "-", "-", "-", "-", "-"})
			continue
		}
		rows = append(rows, []string{
			m.Name, m.stateInWords, cli.Dash(m.GRPC), health.Brief(cli.Millis(m.UptimeMS)), fmt.Sprint(m.Held), fmt.Sprint(m.Waiting), fmt.Sprint(m.Copies),
			fmt.Sprint(m.Uncopied), fmt.Sprintf("%dms", m.CopyLagMS), fmt.Sprint(m.Keys),
		})
	}
	for _, f := range s.Former {
		state := f.State
		if state == vanished {
			state = "down"
		}
		rows = append(rows, []string{f.Name, state, cli.Dash(f.GRPC), health.Ago(f.GoneMS) + " ago", "-", "-", "-", "-", "-", "-"})
	}
	cli.PrintTable(w, "", rows)
	fmt.Fprintln(w)
	s.printReleases(w)
	s.printZones(w)
	cli.PrintWrapped(w, "", s.details)
	gap := "\n"
	for _, m := range s.Members {
		if m.XDS != nil {
			fmt.Fprint(w, gap)
			cli.PrintHeadline(w, "xDS of "+m.Name+": "+m.XDS.words)
			gap = ""
		}
	}
	printStoredCounts(w, s.Members)
}

// printReleases writes a line for each release with the nodes that run it.
func (s StatusJSON) printReleases(w io.Writer) {
	nodes := make(map[string][]string) // by release
	for _, m := range s.Members {
		if m.Version != "" {
			nodes[m.Version] = append(nodes[m.Version], m.Name)
		}
	}
	for _, release := range slices.Sorted(maps.Keys(nodes)) {
		cli.PrintWrapped(w, "", "Release "+release+": "+strings.Join(nodes[release], ", "))
	}
	if len(nodes) > 0 {
		fmt.Fprintln(w)
	}
}

// printZones writes a line for each zone with its nodes, if any node has a zone.
func (s StatusJSON) printZones(w io.Writer) {
	nodes := make(map[string][]string) // by zone
	for _, m := range s.Members {
		nodes[m.Zone] = append(nodes[m.Zone], m.Name)
	}
	for _, f := range s.Former {
		if f.Zone != "" && f.State == vanished {
			nodes[f.Zone] = append(nodes[f.Zone], f.Name+" (down)")
		}
	}
	without := nodes[""]
	if delete(nodes, ""); len(nodes) == 0 {
		return
	}
	for _, zone := range slices.Sorted(maps.Keys(nodes)) {
		cli.PrintWrapped(w, "Zone "+zone+": ", strings.Join(nodes[zone], ", "))
	}
	if without != nil {
		cli.PrintWrapped(w, "No zone: ", strings.Join(without, ", "))
	}
	fmt.Fprintln(w)
}
