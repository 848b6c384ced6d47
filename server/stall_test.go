package server_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/server"
)

// A stalled connection to the operators' port delays the shutdown by MaxAdminDrain, not until the timeout for its body.
func TestAStalledOperatorHoldsUpNoShutdown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withAdmin)
		conn, err := dialer(t)(t.Context(), a.AdminAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, "POST /statusz HTTP/1.1\r\nHost: localhost\r\n"+
			"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 100\r\n\r\nkey="); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the node waits for the rest of the body
		delete(c.by, "a")
		begun := time.Now()
		a.end(t)
		if took := time.Since(begun).Truncate(time.Second); took != server.MaxAdminDrain {
			t.Errorf("the shutdown took %v, want %v", took, server.MaxAdminDrain)
		}
	})
}
