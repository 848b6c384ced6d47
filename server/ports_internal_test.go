package server

import (
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/secure"
)

type withoutDescriptors struct{ net.Listener }

func (withoutDescriptors) Accept() (net.Conn, error) { return nil, syscall.EMFILE }
func (withoutDescriptors) Addr() net.Addr            { return new(net.TCPAddr) }

func TestTheStatusNotesAPortThatCannotAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, err := secure.Open(secure.Port{Name: "grpc"}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if notes := acceptNotes(g); notes != nil {
			t.Errorf("at first: %v", notes)
		}
		_, _ = g.Listen(withoutDescriptors{}, 0).Accept()
		if notes := acceptNotes(g); len(notes) != 1 || !strings.Contains(notes[0].Text, "--grpc could not accept") {
			t.Errorf("after the error: %v", notes)
		}
		time.Sleep(diagnosis.RecentFor)
		if notes := acceptNotes(g); notes != nil {
			t.Errorf("later: %v", notes)
		}
	})
}
