package servecmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

// The reload socket is how `sluice reload` gets a result, which a signal cannot return. It is an abstract Unix socket of Linux,
// named after the node's process id, so it needs no file and no setting. Connecting is the request. The node reloads, writes one
// reloadResult, and closes the connection. `sluice gateway` has the same socket.
//
// Abstract sockets have no permissions, so both ends ask the kernel who the other is. The node serves the users who could also
// send it SIGHUP, and the command believes only the process that it was asked to reload.

// A reloadResult is the node's response on its reload socket, in JSON.
type reloadResult struct {
	Error string `json:"error"` // "": all files were accepted
}

// errNoReloadSocket means that a process does not listen on its reload socket.
var errNoReloadSocket = errors.New("the process is not a node or gateway, could not open its reload socket, or is in another container: check the process ID, or use SIGHUP")

// errReloadSocketTaken means that the name of a process's reload socket belongs to another process.
var errReloadSocketTaken = errors.New("another process has its reload socket: stop that process and restart this one, or use SIGHUP")

// acceptPause is the wait after a failed accept, as when the process is out of file descriptors.
const acceptPause = 100 * time.Millisecond

// ReloadAddress returns the socket on which the process pid accepts `sluice reload`.
func ReloadAddress(pid int) *net.UnixAddr {
	return &net.UnixAddr{Net: "unix", Name: fmt.Sprintf("@sluice/%d/reload", pid)}
}

// A reloadSocket is the node's end. The zero value is that of a node without one, and does nothing.
type reloadSocket struct{ listener *net.UnixListener }

// listenForReloads opens the reload socket if the node is the only one in a Linux process. A node also runs without it:
// containers that share a network may have the same process id, and then only the first gets the name.
func listenForReloads(ctx context.Context, log *slog.Logger) reloadSocket {
	if runtime.GOOS != "linux" || ctx.Value(cli.OwnProcess{}) == nil {
		return reloadSocket{}
	}
	listener, err := net.ListenUnix("unix", ReloadAddress(os.Getpid()))
	if err != nil {
		log.Warn("cannot open the reload socket, so sluice reload cannot reach this process: use SIGHUP, or stop the process that has the socket and restart this one", "error", err.Error())
	}
	return reloadSocket{listener}
}

func (s reloadSocket) close() {
	if s.listener != nil {
		_ = s.listener.Close()
	}
}

// serve calls reload for each request, one at a time, until ctx ends.
func (s reloadSocket) serve(ctx context.Context, reload func() error) {
	if s.listener == nil {
		return
	}
	defer context.AfterFunc(ctx, s.close)()
	for ctx.Err() == nil {
		conn, err := s.listener.AcceptUnix()
		if err == nil {
			respondToReload(conn, reload)
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(acceptPause):
		}
	}
}

// respondToReload calls reload if the caller may ask for it, writes the result to conn, and closes it.
func respondToReload(conn *net.UnixConn, reload func() error) {
	defer conn.Close()
	_, uid, err := peerProcess(conn)
	if err == nil && uid != 0 && uid != os.Geteuid() {
		err = errors.New("permission denied: run sluice reload as root or as the user of the process")
	}
	if err == nil {
		err = reload()
	}
	var result reloadResult
	if err != nil {
		result.Error = err.Error()
	}
	_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
	_ = json.NewEncoder(conn).Encode(result) // a caller that gets no result reports a failure
}

// requestReload makes the node with the process id pid reload its files. It returns nil only if the node accepted all of them.
func requestReload(ctx context.Context, pid int) error {
	if runtime.GOOS != "linux" {
		return errors.New("reload works only on Linux: a node reloads changed files automatically, and sluice status shows whether it rejected its policy")
	}
	conn, err := net.DialUnix("unix", nil, ReloadAddress(pid))
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		err = errNoReloadSocket
	case errors.Is(err, syscall.EAGAIN): // the backlog is full, and a node would accept its connections
		err = errReloadSocketTaken
	}
	if err != nil {
		return fmt.Errorf("--pid: cannot connect to process %d: %w", pid, err)
	}
	defer conn.Close()
	if peer, _, err := peerProcess(conn); err != nil || peer != pid {
		return fmt.Errorf("--pid: cannot connect to process %d at %s: %w", pid, ReloadAddress(pid), errReloadSocketTaken)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	var result reloadResult
	if err := json.NewDecoder(conn).Decode(&result); err != nil {
		return fmt.Errorf("the process did not report the result of the reload, so check its log: %w", err)
	}
	if result.Error != "" {
		return errors.New(result.Error)
	}
	return nil
}
