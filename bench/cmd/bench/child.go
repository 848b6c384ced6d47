package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/overten/sluice/bench/internal/process"
)

// A child is a process of bench, perhaps of another build, that answers each JSON value on its standard input with one on its
// standard output.
type child struct {
	cmd      *exec.Cmd
	requests *json.Encoder
	answers  *json.Decoder
}

// startChild runs program with the argument command. The process is killed when ctx ends.
func startChild(ctx context.Context, program, command string) (*child, error) {
	cmd := exec.CommandContext(ctx, program, command)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, process.Orphaned()
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		return nil, err
	}
	return &child{cmd: cmd, requests: json.NewEncoder(in), answers: json.NewDecoder(out)}, nil
}

// call sends request, and blocks until it has decoded the answer into what answer points to.
func (c *child) call(request, answer any) error {
	if err := errors.Join(c.requests.Encode(request), c.answers.Decode(answer)); err != nil {
		return fmt.Errorf("bench %s gave no answer, see its message above: %w", c.cmd.Args[1], err)
	}
	return nil
}

// stop kills the process, and waits until it has ended.
func (c *child) stop() {
	_ = c.cmd.Process.Kill() // it may have ended
	_ = c.cmd.Wait()         // reports the kill
}
