package servecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/policycmd"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/server/envoyrules"
)

// reloadTimeout is how long `sluice reload` waits for the node. A policy with millions of keys takes many seconds to load.
const reloadTimeout = 90 * time.Second

var errNoPID = errors.New("--pid: needs the process ID of a node or gateway, as in: sluice reload --pid 4242")

// NewReload returns the command `sluice reload`.
func NewReload() *cobra.Command {
	var pid int
	cmd := &cobra.Command{
		Use:   "reload",
		Short: "Make a node or gateway on this machine reload its files, and report the result",
		Long: `Reload makes a node read its policy, Envoy rules, certificates and tokens again, and waits for
the result. If the node rejects a file, reload prints the reason and exits with 2. The node keeps
the previous version of the rejected file, and still applies the valid files.

It works the same way for sluice gateway, which reads its configuration, policy, certificates and
tokens.

Under systemd, "systemctl reload" runs this command. Reload works only on Linux. Run it as root or
as the user of the node or gateway. It doesn't need the admin port or a token.`,
		Example: `  sluice reload --pid 4242
  docker exec sluice sluice reload`,
		Args: cli.OnlyFlags,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("pid") {
				pid = 1 // the main process of a container
			}
			if pid < 1 {
				return errNoPID
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), reloadTimeout)
			defer cancel()
			err := requestReload(ctx, pid)
			if !cmd.Flags().Changed("pid") && errors.Is(err, errNoReloadSocket) {
				return errNoPID
			}
			// SIGHUP ends most programs, so it only goes to the process that systemd names, and never to a mistyped --pid.
			if cause := whyUnreachable(err); cause != "" && os.Getenv("MAINPID") == strconv.Itoa(pid) {
				cmd.PrintErrf("sluice: the process cannot report the result, %s: sending SIGHUP, and checking its files here\n", cause)
				return reloadBySignal(pid)
			}
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "reloaded")
			return err
		},
	}
	cmd.Flags().IntVar(&pid, "pid", 0, "process `ID` of the node or gateway (required, except in a container)")
	return cmd
}

// whyUnreachable explains an error of requestReload that a signal can work around. It returns "" for any other.
func whyUnreachable(err error) string {
	switch {
	case errors.Is(err, errNoReloadSocket):
		return "because it has no reload socket"
	case errors.Is(err, errReloadSocketTaken):
		return "because another process has its reload socket"
	}
	return ""
}

// reloadBySignal reloads a node or gateway that could not open its reload socket.
// It cannot report the result, so the error is that of the files named by the environment, which systemd gives to both processes.
func reloadBySignal(pid int) error {
	node, err := os.FindProcess(pid)
	if err == nil {
		err = node.Signal(syscall.SIGHUP)
	}
	if err != nil {
		return fmt.Errorf("--pid: cannot send SIGHUP to process %d: %w", pid, err)
	}
	policyFile, envoyConfig := cli.Unquoted(os.Getenv("SLUICE_POLICY")), cli.Unquoted(os.Getenv("SLUICE_ENVOY_CONFIG"))
	switch gatewayConfig := cli.Unquoted(os.Getenv("SLUICE_CONFIG")); {
	case gatewayConfig != "":
		_, err = config.Open(gatewayConfig).Load()
	case policyFile != "":
		err = policycmd.Check(context.Background(), io.Discard, cli.OutputFlag{}, policyFile, envoyConfig, "")
	case envoyConfig != "":
		_, err = envoyrules.Load(envoyConfig, false)
	}
	return err
}
