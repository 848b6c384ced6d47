// Package restorecmd has the command sluice restore.
package restorecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/cluster/journal"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/server/admin/health"
)

const help = `Check a backup of a node's data directory, and put it in place of the node's current counts.

BACKUP is a copy of the node's --data-dir. Stop all nodes first, restore each node's own backup, and
then start them all. A node that keeps running or keeps its files has newer counts, which would win.

The command reads the whole backup before it changes anything. It rejects a backup that is damaged
or truncated, or that lacks files or partitions. It also rejects one that has another node name or
cluster secret than the counts in --data-dir, unless --name and --key-file confirm the backup's.
It prints the time that the backup reaches.

The current files move to a subdirectory of aside in --data-dir. To undo the restore, restore that
subdirectory. The disk needs room for both. If you run the command as root, the new files get the
owner of --data-dir.

With --check, the command only checks the backup, and the nodes can keep running. You can then name
the backups of all nodes, to check that they have one cluster secret and all partitions.

The exit code is 0 if the backup has passed the check or was restored. Otherwise it is 2, and the
counts in --data-dir are unchanged.`

type flags struct {
	dataDir, name, keyFile string
	check, force           bool
}

// New returns the command `sluice restore`.
func New() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use:   "restore BACKUP...",
		Short: "Check a backup, and restore a stopped node's counts from it",
		Long:  help,
		Example: `  sluice restore /backup/sluice-20260301T020000Z --data-dir /var/lib/sluice
  sluice restore --check backup/node-1 backup/node-2 backup/node-3`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, dirs []string) error {
			if err := f.validate(dirs); err != nil {
				return err
			}
			return f.run(cmd.Context(), cmd.OutOrStdout(), dirs)
		},
	}
	cmd.Flags().StringVar(&f.dataDir, "data-dir", "", "the node's data `directory`. It is created if it doesn't exist")
	cmd.Flags().BoolVar(&f.check, "check", false, "only check the backups, and change nothing")
	cmd.Flags().StringVar(&f.name, "name", "", "reject a backup unless it is from the node with this `name`")
	cmd.Flags().StringVar(&f.keyFile, "key-file", "", "reject a backup unless it has the cluster secret in this `file`")
	cmd.Flags().BoolVar(&f.force, "force", false, "accept a damaged or incomplete backup, although some usage will be missing")
	return cmd
}

func (f *flags) validate(dirs []string) error {
	switch {
	case len(dirs) == 0:
		return errors.New("restore needs the directory of a backup. " +
			"For example: sluice restore /backup/node-1 --data-dir /var/lib/sluice")
	case f.check:
		return nil
	case len(dirs) > 1:
		return errors.New("restore takes one backup, the node's own. To check several together, add --check")
	case f.dataDir == "":
		return errors.New("--data-dir: is required. To check the backup without restoring it, add --check")
	}
	return nil
}

func (f *flags) run(ctx context.Context, w io.Writer, dirs []string) error {
	backups, err := f.read(ctx, dirs)
	if err == nil {
		printBackups(w, backups)
		err = f.judge(w, backups)
	}
	switch {
	case err != nil && f.check:
		return err
	case err != nil:
		return fmt.Errorf("%w. Nothing was restored", err)
	case f.check:
		return nil
	}
	return f.restore(ctx, w, backups[0])
}

func (f *flags) restore(ctx context.Context, w io.Writer, b *journal.Backup) error {
	_, err := os.Stat(f.dataDir)
	isNew := errors.Is(err, fs.ErrNotExist)
	former, err := b.Restore(ctx, f.dataDir, time.Now())
	if err != nil {
		return fmt.Errorf("%w. Nothing was restored", err)
	}
	fmt.Fprintf(w, "\nRestored to %s. Start the nodes when you have restored all of them.\n", f.dataDir)
	if isNew {
		cli.PrintWrapped(w, "", "The directory is new. If the node runs as another user, make that user its owner "+
			"with chown -R. Sluice's systemd unit does that for you.")
	}
	if former != "" {
		fmt.Fprintln(w, "The previous files are in", former)
	}
	return nil
}

// read reads the backups, and fails if one is not from the expected node or cluster.
func (f *flags) read(ctx context.Context, dirs []string) ([]*journal.Backup, error) {
	want, err := f.expectedOrigin()
	if err != nil {
		return nil, err
	}
	var backups []*journal.Backup
	for _, dir := range dirs {
		b, err := journal.ReadBackup(ctx, dir)
		if err != nil {
			return nil, fmt.Errorf("cannot read the backup: %w", err)
		}
		if err := want.check(b); err != nil {
			return nil, err
		}
		backups = append(backups, b)
	}
	return backups, checkOneCluster(backups)
}

// judge prints the verdict, or returns the flaws as an error unless --force is set.
func (f *flags) judge(w io.Writer, backups []*journal.Backup) error {
	flaws := flawsOf(backups)
	fmt.Fprintln(w)
	if spread := spreadOf(backups); spread > maxSpread {
		cli.PrintWrapped(w, "warning: ", fmt.Sprintf("the backups' times are %s apart. Unless the nodes were idle, "+
			"some customers would get their usage from the earlier time, and others from the later.", health.Brief(spread)))
	}
	switch {
	case len(flaws) == 0:
		cli.PrintWrapped(w, "", verdictOf(backups))
	case f.force:
		for _, flaw := range flaws {
			cli.PrintWrapped(w, "warning: ", flaw)
		}
	case f.check:
		return fmt.Errorf("the backup is incomplete: %s", flaws[0])
	default:
		return fmt.Errorf("the backup is incomplete: %s. Use another backup, or add --force to accept the loss", flaws[0])
	}
	return nil
}

func printBackups(w io.Writer, backups []*journal.Backup) {
	rows := [][]string{{"name", "stored counts as of", "partitions"}}
	for _, b := range backups {
		rows = append(rows, []string{b.Node, b.AsOf.UTC().Format(time.DateTime + " UTC"), fmt.Sprint(partitionsIn(b))})
	}
	cli.PrintTable(w, "", rows)
}
