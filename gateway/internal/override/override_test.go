package override_test

import (
	"bytes"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/overten/sluice/gateway/internal/override"
)

const urlencoded = "application/x-www-form-urlencoded"

// describe returns the methods as "PUT DELETE", or "any".
func describe(m override.Methods) string {
	if m.Any {
		return "any"
	}
	return strings.Join(m.Names, " ")
}

// scan returns the methods in a body that arrives in pieces of this size, or "no form".
func scan(h http.Header, body string, size int) string {
	form := override.NewForm(&http.Request{Method: http.MethodPost, ContentLength: -1, Header: h})
	if form == nil {
		return "no form"
	}
	for piece := range slices.Chunk([]byte(body), size) {
		form.Scan(piece)
	}
	form.End()
	return describe(form.Methods())
}

func ofType(types ...string) http.Header { return http.Header{"Content-Type": types} }

func TestFieldsOfQueriesAndForms(t *testing.T) {
	for want, queries := range map[string][]string{
		"PUT": {
			"_method=PUT", "a=1&_method=put&b=2", "a;_method=put", "_method=put#1", "%5f%6Dethod=%70ut", "_METHOD=put", ".method=put",
			"_method[]=put", "_method[0]=put", "[_method]%5B12%5D=put", "+_method=put", "[_method]=put", "_method%00x=put", "_method=put%00", "_method=put&_method=PUT", "%%5Fmethod=put",
			strings.Repeat("[", 9000) + "_method=put", strings.Repeat("a", 9000) + "&_method=put",
		},
		"PUT M-SEARCH": {"_method=put&_method=m-search"},
		"any":          {"_method=option%C5%BF", "_method=a&_method=b&_method=c&_method=d&_method=e&_method=f&_method=g&_method=h&_method=i"},
		"": {
			"", "method=put", "payment_method=put", "_methods=put", "_method=", "_method", "a=_method%3Dput", "a=%26_method=put",
			"_method[a]=put", `{"_method": "put"}`, strings.Repeat("\x00", 9000), "_method=" + strings.Repeat("x", 99),
		},
	} {
		for _, query := range queries {
			inQuery := describe(override.InHead(&http.Request{URL: &url.URL{RawQuery: query}}))
			if whole, bytewise := scan(ofType(urlencoded), query, 1<<20), scan(nil, query, 1); inQuery != want || whole != want || bytewise != want {
				t.Errorf("%.40q: %q in a query, %q and %q in a form, want %q", query, inQuery, whole, bytewise, want)
			}
		}
	}
}

func TestHeaders(t *testing.T) {
	for name, want := range map[string]string{
		"X-Http-Method-Override": "PUT DELETE", "X_http.method": "PUT DELETE", "X-Method-Override": "PUT DELETE", "X-Method": "",
	} {
		if got := describe(override.InHead(&http.Request{URL: &url.URL{}, Header: http.Header{name: {"put, DELETE", ""}}})); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestWhichBodiesAreForms(t *testing.T) {
	for want, headers := range map[string][]http.Header{
		"PUT":     {nil, ofType(""), ofType("Application/X-WWW-Form-URLEncoded; charset=utf-8"), ofType(urlencoded, urlencoded)},
		"no form": {ofType("application/json"), ofType("application/grpc"), ofType("text/plain", "image/png")},
		"any": {
			ofType("application/json", urlencoded), {"Content-Type": {"text/plain"}, "Content_type": {urlencoded}},
			{"Content-Encoding": {"gzip"}}, ofType("multipart/form-data"), ofType("multipart/form-data; boundary= B"),
			ofType("multipart/form-data; xboundary=A; boundary=B"), ofType("multipart/form-data; BOUNDARY=A"),
		},
		"": {ofType("multipart/form-data; boundary=----WebKitFormBoundary7MA; charset=utf-8"), ofType(`multipart/mixed; boundary="==1=="`)},
	} {
		for _, h := range headers {
			if got := scan(h, "_method=put", 100); got != want {
				t.Errorf("%v: %q, want %q", h, got, want)
			}
		}
	}
}

func TestIrregularParts(t *testing.T) {
	long := strings.Repeat("x", 9000)
	for want, parts := range map[string][]string{
		"PUT": {
			"name=_method\r\n\r\nput", "name=\"\\_me\\thod\"\r\n\r\nput", "Content-ID: _method\r\n\r\nput", "name=\"_me\r\nthod\"\r\n\r\nput",
			"x=\"--B\"; name=\"_method\"\r\n\r\nput", "name=\"a\"\r\n\r\ntext--B\r\nname=\"_method\"\r\n\r\nput",
		},
		"any": {
			"name=\"_method\"\n\nput", "name=\"_method\"\r\n--B\r\n\r\nput", long + "; name=\"_method\"\r\n\r\nput",
			long[:8170] + "; name=_method\r\n\r\ndelete", "name=\"_method\"\r\nContent-Transfer-Encoding: base64\r\n\r\ncHV0",
		},
		"": {
			"name=\"method\"\r\n\r\nput", "name=\"payment_method\"\r\n\r\nput", "name=\"payment[method]\"\r\n\r\nput",
			"name=\"f\"; filename=\"_method.rb\"\r\n\r\n" + long, "name=\"f\"\r\n\r\nname=\"_method\"\r\n\r\nput",
		},
	} {
		for _, part := range parts {
			for _, size := range []int{1, 1 << 20} {
				if got := scan(ofType("multipart/form-data; boundary=B"), long+"\r\n--B\r\n"+part+"\r\n--B--\r\n", size); got != want {
					t.Errorf("%.50q in pieces of %d: %q, want %q", part, size, got, want)
				}
			}
		}
	}
}

// Go's own encoders write regular forms, in which exactly the field _method counts.
func TestRegularForms(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var body bytes.Buffer
		w, values, want := multipart.NewWriter(&body), url.Values{}, ""
		for _, name := range rapid.SliceOfDistinct(rapid.SampledFrom([]string{"_method", "method", "a", "file"}), rapid.ID).Draw(t, "names") {
			value := rapid.SampledFrom([]string{"put", "DELETE"}).Draw(t, "method")
			if name == "_method" {
				want = strings.ToUpper(value)
			} else {
				value = strings.Repeat(rapid.String().Draw(t, "text")+"&_method=get\r\n", rapid.IntRange(0, 1000).Draw(t, "repeats"))
			}
			values.Set(name, value)
			w.WriteField(name, value)
		}
		w.Close()
		size := rapid.IntRange(1, 5000).Draw(t, "size")
		if got := scan(ofType(w.FormDataContentType()), body.String(), size); got != want {
			t.Errorf("multipart: %q, want %q", got, want)
		}
		if got := scan(ofType(urlencoded), values.Encode(), size); got != want {
			t.Errorf("urlencoded: %q, want %q", got, want)
		}
	})
}

func FuzzPiecesDoNotMatter(f *testing.F) {
	f.Add(urlencoded, "a=%2&%5Fmethod=put", uint8(2))
	f.Add("multipart/form-data; boundary=-", "---\r\nname=_method\r\n\r\nput\r\n-----", uint8(3))
	f.Fuzz(func(t *testing.T, contentType, body string, size uint8) {
		if whole, pieces := scan(ofType(contentType), body, len(body)+1), scan(ofType(contentType), body, int(size)+1); whole != pieces {
			t.Errorf("%q at once, and %q in pieces", whole, pieces)
		}
	})
}
