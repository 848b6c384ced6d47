package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/limiter/contract"
)

var videoPolicy = `
tiers:
  free: {windows: [{limit: 100, per: 1h}], concurrent: 1, meters: {calls: [{limit: 99, per: 1h}], replaced: [{limit: 2, per: 1h}]}}
  pro: {concurrent: 1, meters: {calls: unlimited, replaced: unlimited}}
default_tier: free
keys:
` + listing(pro, "tier: pro")

const videoRoutes = `routes:
  - {pattern: /, meters: {calls: 1}}
  - {pattern: "PATCH /videos/{id}", cost: 5, meters: {calls: 1, replaced: 1}}
  - {pattern: "DELETE /videos/{id}", tiers: [pro]}
  - {pattern: /runs, run: true}
  - {pattern: PATCH /runs, cost: 5}
  - {pattern: POST /login, public: true}
`

// videoRig returns a rig whose upstream responds with the request's body, and counts the complete ones.
func videoRig(t *testing.T) (*rig, *atomic.Int64) {
	t.Helper()
	s, served := files(t, videoPolicy, videoRoutes), new(atomic.Int64)
	s.upstream = func(w http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			served.Add(1)
			w.Write(body)
		}
	}
	return newRig(t, s), served
}

// A formKind makes the forms of one encoding, with the field in front of or after a file.
type formKind struct {
	contentType string
	size        int // of the file
	late        bool
	chunked     bool
}

func (k formKind) body(field, value string) string {
	parts, format, separator := [][2]string{{field, value}, {"file", strings.Repeat("x", k.size)}}, "%s=%s", "&"
	if k.late {
		parts[0], parts[1] = parts[1], parts[0]
	}
	var end string
	if strings.HasPrefix(k.contentType, "multipart") {
		format, separator, end = "--B\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n", "", "--B--\r\n"
	}
	return fmt.Sprintf(format, parts[0][0], parts[0][1]) + separator + fmt.Sprintf(format, parts[1][0], parts[1][1]) + end
}

func (k formKind) post(t *testing.T, r *rig, path, key, field, value string) result {
	t.Helper()
	body := k.body(field, value)
	var reader io.Reader = strings.NewReader(body)
	if k.chunked {
		reader = io.MultiReader(reader)
	}
	res := r.request(t, http.MethodPost, path, key, reader, header{"Content-Type", k.contentType})
	if res.status == http.StatusOK && string(res.body) != body {
		t.Errorf("the upstream got %d other bytes", len(res.body))
	}
	synctest.Wait()
	return res
}

func formKinds() (all []formKind) {
	for _, contentType := range []string{"application/x-www-form-urlencoded", "multipart/form-data; boundary=B", ""} {
		for _, size := range []int{10, 200_000} {
			all = append(all, formKind{contentType, size, false, false}, formKind{contentType, size, true, false}, formKind{contentType, size, true, true})
		}
	}
	return all
}

func TestFormPaysForItsMethodWhereverThatIs(t *testing.T) {
	for _, kind := range formKinds() {
		runInBubble(t, fmt.Sprint(kind), func(t *testing.T) {
			r, served := videoRig(t)
			kind.post(t, r, "/videos/7", free, "method", "patch").wantPassed(t, 100, 99)
			r.wantUsed(t, free, "replaced", 0)
			kind.post(t, r, "/videos/7", free, "_method", "patch").wantPassed(t, 100, 94)
			res := kind.post(t, r, "/videos/7", free, "_method", "PATCH")
			if left := res.number(t, "X-Ratelimit-Remaining-Replaced"); left != 0 {
				t.Errorf("%d replacements are left", left)
			}
			kind.post(t, r, "/videos/7", free, "_method", "delete").wantBody(t, "may not use this endpoint")
			r.wantUsed(t, free, contract.Requests, 12)

			if res := kind.post(t, r, "/videos/7", free, "_method", "patch"); res.status != http.StatusTooManyRequests {
				t.Errorf("status %d for the third replacement", res.status)
			}
			var uploads uint32
			if kind.contentType == "" || kind.late && kind.size > 10 { // the upstream has seen the request's start
				uploads = 1
			}
			r.wantUsed(t, free, contract.Requests, 12+uploads)
			r.wantUsed(t, free, "calls", 3)
			r.wantUsed(t, free, "replaced", 2)
			if n := served.Load(); n != 3 {
				t.Errorf("the upstream got %d complete requests, want 3", n)
			}
		})
	}
}

func TestFormKeepsItsOnlySlotAndLosesItsExemption(t *testing.T) {
	for _, kind := range formKinds() {
		runInBubble(t, fmt.Sprint(kind), func(t *testing.T) {
			r, served := videoRig(t)
			kind.post(t, r, "/runs", free, "_method", "patch").wantPassed(t, 100, 95)
			r.waitInUse(t, free, 0)
			if res := kind.post(t, r, "/login", "", "_method", "get"); res.status != http.StatusUnauthorized || served.Load() != 1 {
				t.Errorf("status %d for a route that needs a key", res.status)
			}
		})
	}
}

// The client sends its body only after the upstream has got the request.
func TestFormIsReadOnlyWhereAnotherMethodHasAnotherRoute(t *testing.T) {
	for path, wait := range map[string]time.Duration{"/photos": 0, "/videos/7": time.Second} {
		runInBubble(t, path, func(t *testing.T) {
			s, begun := files(t, videoPolicy, videoRoutes), time.Now()
			var reached time.Duration
			s.upstream = func(_ http.ResponseWriter, r *http.Request) {
				reached = time.Since(begun)
				io.Copy(io.Discard, r.Body)
			}
			body, client := io.Pipe()
			go func() {
				io.WriteString(client, "file=")
				for range 3 {
					time.Sleep(time.Second)
					io.WriteString(client, strings.Repeat("x", 20_000))
				}
				client.Close()
			}()
			res := newRig(t, s).request(t, http.MethodPost, path, free, body, header{"Content-Type", "application/x-www-form-urlencoded"})
			if res.status != http.StatusOK || reached.Truncate(time.Second) != wait {
				t.Errorf("status %d, and the upstream got the request after %v, want %v", res.status, reached, wait)
			}
		})
	}
}

func TestMethodAfterTheResponseHasBegunEndsTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, got := files(t, videoPolicy, videoRoutes), make(chan string, 1)
		s.upstream = func(w http.ResponseWriter, r *http.Request) {
			c := http.NewResponseController(w)
			c.EnableFullDuplex()
			c.Flush()
			body, _ := io.ReadAll(r.Body)
			got <- string(body)
		}
		body, client := io.Pipe()
		go func() {
			io.WriteString(client, "a=1")
			time.Sleep(time.Second)
			io.WriteString(client, "&_method=delete&")
			client.Close()
		}()
		newRig(t, s).request(t, http.MethodPost, "/videos/7", free, body)
		if body := <-got; body != "a=1" {
			t.Errorf("the upstream got %q", body)
		}
	})
}

func TestFormThatStallsGetsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, served := videoRig(t)
		body, client := io.Pipe()
		defer client.Close()
		res := r.request(t, http.MethodPost, "/videos/7", free, body, header{"Content-Type", "multipart/form-data; boundary=B"})
		if res.wantBody(t, "took too long"); served.Load() != 0 {
			t.Error("the upstream served the request")
		}
	})
}
