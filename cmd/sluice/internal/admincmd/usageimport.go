package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/usagecsv"
	"github.com/overten/sluice/internal/configfile/textfile"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

const (
	// maxUsageRequest is how many bytes of counts a request has. The admin port accepts 64 KiB.
	maxUsageRequest = 60 << 10
	// importPatience is for how long an import retries without any progress. That covers a failover, and
	// the restart of a node.
	importPatience = 30 * time.Second
	importPause    = 500 * time.Millisecond
)

// A usageImport sends the rows of a file to the nodes twice: to validate them, and then to set them.
type usageImport struct {
	client  usageClient
	file    *usagecsv.File
	stderr  io.Writer
	started bool // a node has processed a request, so the cluster is worth waiting for

	changes  []*adminv1.UsageChange // of the latest pass, for each row; nil: the row has failed or wasn't sent
	problems usagecsv.Problems
	sent     int // how many rows the latest pass has sent
}

func (f *usageSetFlags) setFromFile(cmd *cobra.Command, client usageClient, defaults usagecsv.Defaults) error {
	name := f.file
	if name == "-" {
		name = "standard input"
	}
	file, err := readUsageFile(cmd.Context(), cmd.InOrStdin(), f.file, defaults)
	imp := &usageImport{client: client, file: file, stderr: cmd.ErrOrStderr()}
	if err == nil {
		if len(file.Ignored) > 0 {
			fmt.Fprintln(imp.stderr, "note: ignoring unknown columns:", strings.Join(file.Ignored[:min(len(file.Ignored), 20)], ", "))
		}
		err = imp.validate(cmd.Context())
	}
	if problems, ok := errors.AsType[*usagecsv.Problems](err); ok {
		return fmt.Errorf("%s has %s, so nothing was changed:\n%w", name, counted(problems.Count, "error"), problems)
	} else if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	if !f.dryRun {
		if err = imp.pass(cmd.Context(), false); err != nil {
			err = fmt.Errorf("%w\n%s", err, imp.progress())
		}
	}
	if err != nil && !f.Output.IsJSON() {
		return err
	}
	return errors.Join(err, f.printImport(cmd.OutOrStdout(), imp, err == nil))
}

var errInterrupted = errors.New("interrupted")

func readUsageFile(ctx context.Context, stdin io.Reader, path string, defaults usagecsv.Defaults) (*usagecsv.File, error) {
	var data []byte
	read := make(chan error, 1)
	go func() { // a read from a terminal or a pipe doesn't end on Ctrl-C
		var err error
		if path == "-" {
			data, err = io.ReadAll(io.LimitReader(stdin, usagecsv.MaxSize+1))
		} else {
			data, err = textfile.Read(path, usagecsv.MaxSize)
		}
		read <- err
	}()
	select {
	case <-ctx.Done():
		return nil, errInterrupted
	case err := <-read:
		if err != nil {
			return nil, fmt.Errorf("--file: %w", err)
		}
	}
	if len(data) > usagecsv.MaxSize {
		return nil, fmt.Errorf("--file: standard input has more than %d MiB: split it into several files", usagecsv.MaxSize>>20)
	}
	file, err := usagecsv.Parse(data, defaults)
	if errors.Is(err, usagecsv.ErrUsedIgnored) {
		return nil, fmt.Errorf("--used: only fills in empty cells, but %w: remove the flag, or rename the column", err)
	}
	return file, err
}

// validate has the nodes check every row. It also finds the rows that set the same count in ways that
// only a node can see through, such as a key and its hash, and keeps the first of them.
func (imp *usageImport) validate(ctx context.Context) error {
	if err := imp.pass(ctx, true); err != nil {
		return err
	}
	type count struct{ identity, meter, calendar string }
	first := make(map[count]int, len(imp.changes))
	rows, changes := imp.file.Rows[:0], imp.changes[:0]
	for i, change := range imp.changes {
		row, c := imp.file.Rows[i], count{change.GetIdentity(), change.GetMeter(), change.GetCalendar()}
		switch j, repeated := first[c]; {
		case change == nil:
		case !repeated:
			first[c], rows, changes = len(rows), append(rows, row), append(changes, change)
		case rows[j].Used != row.Used:
			imp.problems.Add(imp.file.Problem(row.Line, usagecsv.Used, usagecsv.Repeated(rows[j].Line)))
		}
	}
	imp.file.Rows, imp.changes = rows, changes
	if !imp.problems.Empty() {
		return &imp.problems
	}
	return nil
}

// pass sends all rows, one batch after the other. Validation goes on after an invalid row, and setting
// stops after its batch.
func (imp *usageImport) pass(ctx context.Context, validateOnly bool) error {
	imp.changes, imp.sent = make([]*adminv1.UsageChange, len(imp.file.Rows)), 0
	for imp.sent < len(imp.file.Rows) {
		var batch []int
		for size := 0; imp.sent < len(imp.file.Rows) && len(batch) < peer.MaxUsageItems && size < maxUsageRequest; imp.sent++ {
			const framing = 3 // bytes of a tag and a length
			batch, size = append(batch, imp.sent), size+framing+proto.Size(countOfRow(&imp.file.Rows[imp.sent]))
		}
		if err := imp.sendUntilDone(ctx, batch, validateOnly); err != nil {
			return err
		}
		if !validateOnly && !imp.problems.Empty() {
			return fmt.Errorf("the nodes rejected rows that were valid a moment ago, so the policy or a customer's plan has changed:\n%w", &imp.problems)
		}
	}
	return nil
}

func countOfRow(row *usagecsv.Row) *adminv1.UsageCount {
	return &adminv1.UsageCount{
		Organization: row.Organization, Key: row.Key, Hash: row.Hash,
		Used: &row.Used, Meter: row.Meter, Calendar: row.Calendar, Tier: row.Tier, RenewsOn: row.RenewsOn,
	}
}

// sendUntilDone repeats the rows of a batch until each has a change or a problem.
func (imp *usageImport) sendUntilDone(ctx context.Context, rows []int, validateOnly bool) error {
	giveUp, warned := time.Now().Add(importPatience), false
	for {
		rest, err := imp.send(ctx, rows, validateOnly)
		// A node that restarts during the import makes the cluster wait briefly for its disk.
		mayPass := imp.started && (isTemporary(err) || hasCode(err, codes.FailedPrecondition))
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return errInterrupted
		case mayPass && len(rest) < len(rows):
			rows, giveUp = rest, time.Now().Add(importPatience)
			continue
		case !mayPass || time.Now().After(giveUp):
			return err
		case !warned:
			warned = true
			fmt.Fprintf(imp.stderr, "warning: retrying for up to %v: %v\n", importPatience, err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(importPause):
		}
	}
}

// send makes one call. It returns the rows that got neither a change nor a problem, and the reason.
func (imp *usageImport) send(ctx context.Context, rows []int, validateOnly bool) (rest []int, err error) {
	counts := make([]*adminv1.UsageCount, len(rows))
	for i, row := range rows {
		counts[i] = countOfRow(&imp.file.Rows[row])
	}
	results, err := imp.client.set(ctx, counts, validateOnly)
	if err != nil {
		return rows, err
	}
	imp.started = true
	for i, row := range rows {
		if imp.changes[row] = results[i].GetChange(); imp.changes[row] != nil {
			continue
		}
		line, st := imp.file.Rows[row].Line, status.FromProto(results[i].GetError())
		if column, problem := invalidColumn(st); column != "" {
			imp.problems.Add(imp.file.Problem(line, column, problem))
		} else if rest = append(rest, row); err == nil {
			err = cli.WithStatus(fmt.Errorf("line %d: %s", line, st.Message()), st)
		}
	}
	return rest, err
}

// progress says how far an import got before it failed.
func (imp *usageImport) progress() string {
	rows, set := imp.file.Rows, 0
	for _, change := range imp.changes {
		if change != nil {
			set++
		}
	}
	lines := []string{fmt.Sprintf("The import stopped after setting %d of %s:", set, counted(len(rows), "count"))}
	done := slices.Index(imp.changes, nil)
	if done > 0 {
		lines = append(lines, "  "+lineRange(rows[:done])+": set")
	}
	doubtful := "may or may not be set"
	if set > done {
		doubtful = fmt.Sprintf("%d set, and the others %s", set-done, doubtful)
	}
	lines = append(lines, "  "+lineRange(rows[done:imp.sent])+": "+doubtful)
	if imp.sent < len(rows) {
		lines = append(lines, "  "+lineRange(rows[imp.sent:])+": unchanged")
	}
	return strings.Join(append(lines, "Running the same command again is harmless, and finishes the import"), "\n")
}

func lineRange(rows []usagecsv.Row) string {
	if len(rows) == 1 {
		return fmt.Sprint("line ", rows[0].Line)
	}
	return fmt.Sprintf("lines %d to %d", rows[0].Line, rows[len(rows)-1].Line)
}
