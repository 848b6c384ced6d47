// Command gateways puts real gateways in front of three nodes, and loads them over HTTP.
//
//	go run ./cmd/gateways speed                  # what Sluice costs each gateway
//	go run ./cmd/gateways speed -only nginx -before ~/sluice-main
//	go run ./cmd/gateways flood -clients DIR     # whether a busy customer gets past its limit
//	go run ./cmd/gateways lookup                 # whether keys from a database keep their targets
//	go run ./cmd/gateways lookup -feed           # the same with a feed of changes and a million keys
//	go run ./cmd/gateways usage                  # how long importing and reading usage takes
//
// It runs itself again in a network namespace, so it needs Linux, the program ip, and user
// namespaces or root. It exits with 1 if a flood broke a limit, a target was missed or something
// could not be measured, and then keeps the logs. bench/README.md has the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/stack"
)

// isolatedCommand is the first argument with which this program runs itself in a network namespace.
// The work folder and the original arguments follow. Without them it only sets up the network.
const isolatedCommand = "isolated"

// A command is speed, flood, lookup or usage, with its flags.
type command interface {
	// parse reads the flags. root is the checkout, and dir a folder for builds and logs.
	parse(args []string, root, dir string) error
	// build builds the binaries that the flags do not name. It runs outside the namespace, where
	// Go can download modules.
	build(ctx context.Context) error
	// run runs inside the namespace.
	run(ctx context.Context) error
}

func main() {
	if ran, err := stack.RunChild(os.Args[1:]); ran {
		program.ExitOn(err)
		return
	}
	program.Run(func(args []string, _ io.Writer) ([]string, error) { return args, nil }, dispatch)
}

func dispatch(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == isolatedCommand {
		return runIsolated(ctx, args[1:])
	}
	dir, err := os.MkdirTemp("", "sluice-gateways-")
	if err != nil {
		return err
	}
	defer os.Remove(dir) // unless it has logs
	defer os.RemoveAll(binaries(dir))
	if err := buildAndIsolate(ctx, args, dir); !errors.Is(err, flag.ErrHelp) {
		return err
	}
	return nil
}

// binaries and logs return the two parts of the work folder.
func binaries(dir string) string { return filepath.Join(dir, "bin") }
func logs(dir string) string     { return filepath.Join(dir, "logs") }

func newCommand(ctx context.Context, args []string, dir string) (command, error) {
	commands := map[string]command{"speed": new(speedCommand), "flood": new(floodCommand), "lookup": new(lookupCommand), "usage": new(usageCommand)}
	if len(args) == 0 || commands[args[0]] == nil {
		return nil, errors.New("begin with speed, flood, lookup or usage; -h after that lists the flags")
	}
	root, err := program.Tree(ctx)
	if err != nil {
		return nil, err
	}
	c := commands[args[0]]
	return c, c.parse(args[1:], root, dir)
}

func buildAndIsolate(ctx context.Context, args []string, dir string) error {
	c, err := newCommand(ctx, args, dir)
	if err != nil {
		return err
	}
	if err := tryNamespace(ctx); err != nil {
		if flood, ok := c.(*floodCommand); ok && flood.short && ctx.Err() == nil { // CI runs on such machines too
			fmt.Println("All floods are left out:", err)
			return nil
		}
		return err
	}
	if err := c.build(ctx); err != nil {
		return err
	}
	again, err := fleet.Isolated(ctx, slices.Concat([]string{isolatedCommand, dir}, args)...)
	if err != nil {
		return err
	}
	again.Stdout, again.Stderr = os.Stdout, os.Stderr
	if err := again.Run(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("%s failed (%w); the logs are in %s", args[0], err, logs(dir))
	}
	return errors.Join(ctx.Err(), os.RemoveAll(logs(dir)))
}

func tryNamespace(ctx context.Context) error {
	probe, err := fleet.Isolated(ctx, isolatedCommand)
	if err == nil {
		_, err = process.Output(probe)
	}
	if err != nil {
		return fmt.Errorf("a network namespace needs the program ip, and user namespaces or root: %w", err)
	}
	return nil
}

func runIsolated(ctx context.Context, args []string) error {
	if err := fleet.OwnLoopback(); err != nil || len(args) == 0 {
		return err
	}
	c, err := newCommand(ctx, args[1:], args[0])
	if err != nil {
		return err
	}
	if err := raiseFileLimit(); err != nil {
		return err
	}
	return c.run(ctx)
}

// raiseFileLimit lets the gateways open enough files for a flood. The limit stays moderate, because
// HAProxy sizes its tables by it.
func raiseFileLimit() error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return err
	}
	limit.Max = min(limit.Max, 65_536)
	limit.Cur = limit.Max
	return syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
}
