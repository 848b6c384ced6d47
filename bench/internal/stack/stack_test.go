package stack

import (
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
)

func TestShippedNginxFileCanBeAdapted(t *testing.T) {
	shipped, err := os.ReadFile("../../../deploy/gateways/nginx.conf")
	if err != nil {
		t.Fatal(err)
	}
	adapted, err := adaptNginx(string(shipped))
	if err != nil || !strings.Contains(adapted, "worker_connections 16384;") || !strings.Contains(adapted, "http { access_log off;") {
		t.Errorf("got %v, and:\n%s", err, adapted)
	}
	if _, err := adaptNginx("# events {}\nhttp {}\n"); err == nil {
		t.Error("a file without the block events was accepted")
	}
}

func TestAPICountsByPath(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go serveAPI(listener)
	var body []byte
	for _, path := range []string{"/a", "/b", reachedPath, "/a", reachedPath} {
		response, err := http.Get("http://" + listener.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err = io.ReadAll(response.Body)
		if response.Body.Close(); err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s, %v", path, response.Status, err)
		}
	}
	if want := `{"/a":2,"/b":1}`; string(body) != want {
		t.Errorf("got %s, want %s", body, want)
	}
}
