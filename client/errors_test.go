package client_test

import (
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// The error of a wrong port, or of missing TLS, says what to change.
func TestErrorsOfWrongAddressesSayWhatToDo(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	encrypted := httptest.NewUnstartedServer(http.NotFoundHandler())
	encrypted.Config.ErrorLog = log.New(io.Discard, "", 0)
	encrypted.StartTLS()
	defer encrypted.Close()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	other := grpc.NewServer() // as a node's port for operators is one
	go func() { _ = other.Serve(lis) }()
	defer other.Stop()
	for address, want := range map[string]string{
		web.Listener.Addr().String():       "not gRPC",
		encrypted.Listener.Addr().String(): "may require TLS",
		lis.Addr().String():                "port for gateways, which is 7070",
	} {
		c, err := client.New(address, client.WithTimeout(50*time.Millisecond), client.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, want, func() bool {
			_, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
			return err != nil && strings.Contains(err.Error(), want)
		})
		c.Close()
	}
}
