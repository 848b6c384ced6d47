package modelapi

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/overten/sluice/internal/testkit/racetest"
)

// sharedCases are those of clients/usage-cases.json, which explains them.
type sharedCases struct {
	Requests []struct {
		Name, Path      string
		Body            json.RawMessage
		MaxAnswer       uint32 `json:"max_answer_reservation"`
		Prompt, Answers uint32
		Deferred        bool
	}
	Responses []responseCase
}

type responseCase struct {
	Name          string
	Request, JSON json.RawMessage
	Events        []json.RawMessage
	Raw           string
	Broken        bool
	Tokens        *uint32
}

func loadCases(t testing.TB) (cases sharedCases) {
	t.Helper()
	data, err := os.ReadFile("../../../clients/usage-cases.json")
	if err != nil {
		t.Fatal(err)
	}
	data = regexp.MustCompile(`<[0-9]+>`).ReplaceAllFunc(data, func(macro []byte) []byte {
		n, _ := strconv.Atoi(strings.Trim(string(macro), "<>"))
		return []byte(strings.Repeat("x", n))
	})
	if err := json.Unmarshal(data, &cases); err != nil || len(cases.Requests)*len(cases.Responses) == 0 {
		t.Fatal("no cases", err)
	}
	return cases
}

// body returns what the server sends.
func (c responseCase) body() string {
	body := string(c.JSON) + c.Raw
	for _, event := range c.Events {
		body += "data: " + strings.Trim(string(event), `"`) + "\n\n"
	}
	return body
}

func readAnswer(body io.Reader, req Request, stream, removeUsage bool) (*http.Response, *Answer) {
	res := &http.Response{Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(body)}
	if stream {
		res.Header.Set("Content-Type", "text/event-stream")
	}
	return res, ReadAnswer(res, req, removeUsage)
}

func TestSharedRequests(t *testing.T) {
	for _, c := range loadCases(t).Requests {
		r := ParseRequest(c.Path, c.Body)
		if got := r.Need(c.MaxAnswer); got != (Need{c.Prompt, c.Answers}) || r.Deferred != c.Deferred {
			t.Errorf("%s: %+v and deferred %t, want %d, %d and %t", c.Name, got, r.Deferred, c.Prompt, c.Answers, c.Deferred)
		}
	}
}

func TestSharedResponses(t *testing.T) {
	racetest.InOneGoroutine(t)
	for _, c := range loadCases(t).Responses {
		req := ParseRequest("/v1/completions", []byte(cmp.Or(string(c.Request), `{"prompt":"`+strings.Repeat("x", 400)+`"}`)))
		for _, removeUsage := range []bool{false, true} {
			for _, split := range []func(io.Reader) io.Reader{iotest.OneByteReader, iotest.DataErrReader} {
				var body io.Reader = strings.NewReader(c.body())
				if c.Broken {
					body = io.MultiReader(body, iotest.ErrReader(io.ErrUnexpectedEOF))
				}
				res, a := readAnswer(split(body), req, c.JSON == nil, removeUsage)
				io.Copy(io.Discard, res.Body)
				got, source := a.Used()
				if want := *cmp.Or(c.Tokens, new(uint32)); got != want || (source == Unknown) != (c.Tokens == nil) {
					t.Errorf("%s: %d by %s, want %d", c.Name, got, source, want)
				}
			}
		}
	}
}
