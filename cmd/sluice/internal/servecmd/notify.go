package servecmd

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"time"
)

// notifyTimeout limits the wait for a service manager that does not read its socket.
const notifyTimeout = 10 * time.Second

// notifyStarted tells systemd that a node or gateway has started, if it runs in a unit with Type=notify. "Started" means that its files
// are loaded and its ports are open. It cannot mean ready for calls: the first node of a cluster would then block
// `systemctl start` until the others are up.
//
// It also names this process as the unit's main process, so that a reload reaches it and not a wrapper that started it.
func notifyStarted(log *slog.Logger) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return
	}
	if err := sendDatagram(socket, fmt.Sprintf("READY=1\nMAINPID=%d", os.Getpid())); err != nil {
		log.Warn("cannot tell systemd that the service has started: check NOTIFY_SOCKET, or set Type=exec in the unit", "error", err.Error())
	}
}

// sendDatagram sends message to a Unix datagram socket.
func sendDatagram(socket, message string) error {
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetWriteDeadline(time.Now().Add(notifyTimeout)); err != nil {
		return err
	}
	_, err = io.WriteString(conn, message)
	return err
}
