package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/limiter/contract"
)

func TestAResponseThatRepeatsItsRequestHasTheClientsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, "tiers: {free: {windows: [{limit: 9}]}}\nkeys:\n"+listing(free, "tier: free"), `
upstream_key_file: upstream.key
key_from: [{path: key}, {body: key}]
routes: [{pattern: "/v1/{key}/"}]`)
		s.upstream = func(w http.ResponseWriter, r *http.Request) {
			if r.FormValue("gzip") != "" {
				w.Header().Set("Content-Encoding", "gzip")
			}
			w.Header().Set("Link", "<"+r.URL.Path+"?page=2>")
			fmt.Fprint(w, r.URL.Path, " ", r.PostFormValue("key"), " ", r.Header.Get("Accept-Encoding"), r.Header.Get("Range"))
		}
		r, path := newRig(t, s), "/v1/"+free+"/rates"
		r.wantText(t, path, "", 200, path+"  identity", header{"Accept-Encoding", "gzip"}, header{"Range", "bytes=0-9"}).
			wantValues(t, "Link", "<"+path+"?page=2>")
		res := r.request(t, "POST", "/rates", "", strings.NewReader("key="+free), header{"Content-Type", "application/x-www-form-urlencoded"})
		if want := "/rates " + free + " identity"; string(res.body) != want {
			t.Errorf("the body is %q, want %q", res.body, want)
		}
		r.request(t, "GET", path+"?gzip=1", "", nil).wantError(t, contract.UpstreamError)
	})
}
