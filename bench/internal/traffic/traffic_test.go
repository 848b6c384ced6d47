package traffic

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// serve starts a server with a response of each kind, and returns its address and what it has sent.
func serve(t *testing.T) (address string, sent func() Tally) {
	var mu sync.Mutex // guards tally
	tally := Tally{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := map[string]Response{
			"/counted": {Status: 200, Counted: true}, "/chunked": {Status: 429}, "/last": {Status: 503},
		}[r.URL.Path]
		mu.Lock()
		tally[response]++
		mu.Unlock()
		switch r.URL.Path {
		case "/counted":
			w.Header()["x-ratelimit-remaining"] = []string{"1"}
		case "/chunked":
			w.Header().Set("Transfer-Encoding", "chunked")
		case "/last":
			w.Header().Set("Connection", "close")
		default:
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(response.Status)
		_, _ = w.Write([]byte("HTTP/1.1 418 Only a body\r\n\r\n"))
	}))
	t.Cleanup(server.Close)
	return strings.TrimPrefix(server.URL, "http://"), func() Tally {
		mu.Lock()
		defer mu.Unlock()
		return maps.Clone(tally)
	}
}

func TestAConnectionSurvivesEachKindOfResponse(t *testing.T) {
	address, sent := serve(t)
	c := conn{address: address, deadline: time.Now().Add(time.Minute)}
	defer c.close()
	got := Tally{}
	for _, path := range []string{"/counted", "/chunked", "/counted", "/last", "/counted", "/abort", "/counted"} {
		r, err := c.do(Get(address, path))
		if (err != nil) != (path == "/abort") {
			t.Errorf("%s: the error is %v", path, err)
		}
		got[r]++
	}
	if want := "200: 4, 429: 1, 503: 1, no response: 1"; got.String() != want || !maps.Equal(got, sent()) {
		t.Errorf("got %#v, want %s, and the server sent %#v", got, want, sent())
	}
}

func TestFloodCountsWhatTheServerSent(t *testing.T) {
	address, sent := serve(t)
	var sources []Source
	for _, path := range []string{"/counted", "/counted", "/chunked", "/last"} {
		sources = append(sources, Repeat(Get(address, path)))
	}
	pool, err := Connect(address, sources)
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	if got, _ := pool.Flood(t.Context(), 50*time.Millisecond, time.Minute); !maps.Equal(got, sent()) {
		t.Errorf("got %#v, and the server sent %#v", got, sent())
	}
}

func TestPaceSpreadsRequestsOverASecond(t *testing.T) {
	address, _ := serve(t)
	pool, err := Connect(address, slices.Repeat([]Source{Repeat(Get(address, "/chunked"))}, 100))
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	got := Tally{}
	for _, e := range pool.Pace(t.Context(), 50*time.Millisecond, time.Minute) {
		got[e.Response]++
	}
	if got.String() != "429: 5" {
		t.Errorf("got %v, want 429: 5", got)
	}
}

func TestSendAllRepeatsARequestUntilItHasTheStatus(t *testing.T) {
	address, sent := serve(t)
	paths := []string{"/counted", "/last", "/counted", "/counted"}
	var asked []int
	request := func(i int) []byte {
		asked = append(asked, i)
		return Get(address, paths[len(asked)-1])
	}
	if err := SendAll(t.Context(), address, 1, 3, request, http.StatusOK); err != nil {
		t.Fatal(err)
	}
	if want := []int{0, 1, 1, 2}; !slices.Equal(asked, want) || sent().Status(http.StatusOK) != 3 {
		t.Errorf("sent the requests %v, want %v; the responses were %v", asked, want, sent())
	}
}
