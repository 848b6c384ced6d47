package gateway

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/gateway/internal/apikey"
)

// APIs often repeat a request's URL or form in their response, as in a link to the next page. If the
// upstream's key is there, the gateway puts the client's key back.

var errUnreadableResponse = errors.New("the response is compressed although the gateway asked for plain text, " +
	"and may contain the key from upstream_key_file")

// expectEcho prepares for such a response if out, the request for the upstream, has its key in the path
// or the form. It asks for a body in which the whole key can be found.
func (f *forwarding) expectEcho(out *http.Request) {
	in, c := f.in, &f.match.caller
	secret := in.rules.UpstreamSecret()
	if secret == "" || !c.getsUpstreamKey(out) || !slices.Contains(in.pathKeys, c.Key) && in.keyForm.String() == "" {
		return
	}
	f.echo = apikey.NewSwap(secret, c.Key)
	out.Header.Set("Accept-Encoding", "identity")
	out.Header.Del("Range")
}

// swapEchoInHeader swaps the keys in the header of the upstream's response, so that its redirects work.
func (f *forwarding) swapEchoInHeader(h http.Header) {
	if f.echo == nil {
		return
	}
	for _, values := range h {
		for i := range values {
			values[i] = f.echo.In(values[i])
		}
	}
}

// swapEchoInBody swaps the keys in the body of res. It fails if it can't read that.
func (f *forwarding) swapEchoInBody(res *http.Response) error {
	if f.echo == nil || res.Body == http.NoBody || f.out.errorCode != "" {
		return nil
	}
	if slices.ContainsFunc(res.Header["Content-Encoding"], func(coding string) bool { return !strings.EqualFold(coding, "identity") }) {
		return errUnreadableResponse
	}
	res.Body, res.ContentLength = readCloser{f.echo.Reader(res.Body), res.Body}, -1
	res.Header.Del("Content-Length")
	return nil
}
