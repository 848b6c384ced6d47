package process

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
)

// A Worker is a process of bench, perhaps of another build, that answers each JSON value on its standard input with one on its
// standard output.
type Worker struct {
	cmd      *exec.Cmd
	requests *json.Encoder
	answers  *json.Decoder
}

// StartWorker runs a command line. The process is killed when ctx ends.
func StartWorker(ctx context.Context, line ...string) (*Worker, error) {
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, Orphaned()
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		return nil, err
	}
	return &Worker{cmd: cmd, requests: json.NewEncoder(in), answers: json.NewDecoder(out)}, nil
}

// Call sends request, and blocks until it has decoded the answer into what answer points to.
func (w *Worker) Call(request, answer any) error {
	if err := errors.Join(w.requests.Encode(request), w.answers.Decode(answer)); err != nil {
		return fmt.Errorf("bench %s gave no answer, see its message above: %w", w.cmd.Args[len(w.cmd.Args)-1], err)
	}
	return nil
}

// PID returns the process's id.
func (w *Worker) PID() int { return w.cmd.Process.Pid }

// Stop kills the process, and waits until it has ended.
func (w *Worker) Stop() {
	_ = w.cmd.Process.Kill() // it may have ended
	_ = w.cmd.Wait()         // reports the kill
}
