package admincmd

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/web/probes"
)

// NewReady returns the command `sluice ready`.
func NewReady() *cobra.Command {
	var flags cli.PageFlags
	cmd := &cobra.Command{
		Use:   "ready",
		Short: "Check whether a node or gateway is ready for requests",
		Long: `Ready requests /readyz from the admin port of one node or gateway. Use it as the health check of a
container, because Sluice's image has no other HTTP client. It needs no token.

Unlike sluice status, it succeeds while other nodes are down.

The exit code is 0 if the process is ready, and 1 if it isn't ready or doesn't respond.`,
		Example: `  sluice ready
  sluice ready --admin 127.0.0.1:8090  # a gateway`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			port, err := flags.Open()
			if err != nil {
				return err
			}
			res, err := port.Get(cmd.Context(), probes.Ready)
			if err != nil {
				return notReady(cmd, err.Error())
			}
			defer res.Body.Close()
			if res.StatusCode == http.StatusOK {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "ready")
				return err
			}
			why, _ := io.ReadAll(io.LimitReader(res.Body, 1000)) // the status is reason enough
			if res.StatusCode != http.StatusServiceUnavailable {
				return notReady(cmd, fmt.Sprintf("--admin: got the status %d: check that this is an admin port, and whether it needs --admin-tls", res.StatusCode))
			}
			return notReady(cmd, strings.Join(strings.Fields(strings.ToValidUTF8(string(why), "?")), " "))
		},
	}
	flags.Add(cmd)
	return cmd
}

// notReady exits with 1, because Docker reserves the exit code 2 of a health check.
func notReady(cmd *cobra.Command, why string) error {
	fmt.Fprintln(cmd.OutOrStdout(), "not ready:", why)
	return cli.ExitError(1)
}
