package httpvalue_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/overten/sluice/internal/web/httpvalue"
)

const (
	formType = "application/x-www-form-urlencoded"
	jsonType = "application/json"
)

func parse(t interface{ Fatal(...any) }, contentType, text string) httpvalue.Body {
	body, err := httpvalue.ParseBody(http.Header{"Content-Type": {contentType}}, text)
	if err != nil {
		t.Fatal(text, err)
	}
	return body
}

func texts(r *httpvalue.Request, place httpvalue.Place, name string) (all []string) {
	for v := range r.Values(place, name) {
		text, ok := v.Text()
		if !ok {
			text = "malformed"
		}
		all = append(all, text)
	}
	return all
}

func TestItemsInAQueryOrAForm(t *testing.T) {
	for encoded, want := range map[string]int{
		"": 0, "sports=a,b&ports_=a&x=ports": 0, "ports": 1, "ports=": 1, "ports=a+b": 1, "ports=a%252Cb": 1,
		"ports=a&PORTS=b,c": 3, "ports=a%2Cb%2cc": 3, "ports=a,,b": 3, "ports=a%2Cb%zz": 2, "ports=a%u002Cb": 2,
		"ports.0=a&ports.1=b&ports.name=c":                 2,
		"ports[]=a&ports%5B%5D=b&ports[0]=c&ports[x][%]=d": 4, "%70orts=a&%u0070orts=b&port%C5%BF=c": 3,
		"+ports=a&[ports]=b&ports%00x=c": 3, "ports=a#,b&ports=c": 3,
		"x=1;ports=a,b": 2, "ports=a;b,c": 2, "ports=a;ports=b,c": 3, "x=a,b;ports=c&y=d,e": 1,
	} {
		if got, inBody := (&httpvalue.Request{Query: encoded}).Items("ports"); got != want || inBody {
			t.Errorf("query %s: %d, %t, want %d", encoded, got, inBody, want)
		}
		r := httpvalue.Request{Query: "ports=q", Body: parse(t, formType, encoded)}
		if got, inBody := r.Items("ports"); got != want+1 || inBody != (want > 0) {
			t.Errorf("form %s: %d, %t, want %d", encoded, got, inBody, want+1)
		}
	}
}

func TestItemsInJSON(t *testing.T) {
	for _, c := range []struct {
		contentType, text string
		items             int
		found             bool
	}{
		{jsonType, `{"x":{"ports":[1,2]}}`, 0, false},
		{jsonType, `{"ports":[]}`, 0, true},
		{jsonType, `{"ports":null}`, 0, true},
		{jsonType, `{"ports":7}`, 1, true},
		{jsonType, `{"ports":"a\u002cb"}`, 2, true},
		{"text/plain", "\n " + `{"ports":["a,b",[1,2],{"x":[]}]}`, 3, true},
		{jsonType, `{"ports":{"a":[1,2],"b":2,"a":3}}`, 3, true},
		{jsonType, `{"ports":[1],"x":[1,2],"ports":[2],"\u0050ORTſ":[3],"ports[]":4}`, 4, true},
		{jsonType, `{"ports":[1],"x":"&ports=a,b"}`, 1, true},
		{formType, `{"ports":[1],"x":"&ports=a,b"}`, 3, true},
		{"", `{"ports":[1],"x":"&ports=a,b"}`, 3, true},
	} {
		r := httpvalue.Request{Body: parse(t, c.contentType, c.text)}
		if items, found := r.Items("ports"); items != c.items || found != c.found {
			t.Errorf("%s as %q: %d, %t, want %d, %t", c.text, c.contentType, items, found, c.items, c.found)
		}
	}
}

func TestBodiesThatServersReadDifferently(t *testing.T) {
	for _, c := range []struct {
		contentType, coding, text string
		want                      error
	}{
		{jsonType, "gzip", "", nil},
		{jsonType + `; Charset="UTF-8"`, "identity", "{}", nil},
		{formType + "; charset=ISO-8859-1", "", "a=%", nil},
		{jsonType, "gzip", "{}", httpvalue.ErrCompressed},
		{jsonType + "; charset=utf-16", "", "{}", httpvalue.ErrCharset},
		{jsonType + "; charset=utf-8; charset=utf-7", "", "{}", httpvalue.ErrCharset},
		{formType + "; charset*=''ibm037", "", "a=1", httpvalue.ErrCharset},
		{formType, "", "\ufeff{}", httpvalue.ErrCharset},
		{formType, "", "\x00{\x00}", httpvalue.ErrCharset},
		{jsonType, "", `{"a":1}{"a":2}`, httpvalue.ErrMalformed},
		{formType, "", `{"a":[1,2,]}`, httpvalue.ErrMalformed},
		{jsonType, "", "{\"a\xff\":1}", httpvalue.ErrMalformed},
		{jsonType, "", `{"a":` + strings.Repeat("[", 1<<20), httpvalue.ErrMalformed},
		{jsonType, "", "[1]", httpvalue.ErrFormat},
		{"", "", "a=1", httpvalue.ErrFormat},
		{formType, "", `[{"a":"&a=1"}]`, httpvalue.ErrFormat},
		{formType, "", `/*&a=1&*/{"a":[1,2]}`, httpvalue.ErrFormat},
		{"multipart/form-data; boundary=x", "", "{}", httpvalue.ErrFormat},
	} {
		_, err := httpvalue.ParseBody(http.Header{"Content-Type": {c.contentType}, "Content-Encoding": {c.coding}}, c.text)
		if !errors.Is(err, c.want) {
			t.Errorf("%.40q as %q: %v, want %v", c.text, c.contentType, err, c.want)
		}
	}
}

func TestValuesOfEachPlace(t *testing.T) {
	r := &httpvalue.Request{
		Header: http.Header{"User_id": {" a+b "}}, Path: []string{"%41"}, Query: "user.id=a+%62&USER-ID[]=%",
		Body: parse(t, formType, `{"user_id":"\u0061","user_id":7.0,"user_id":null,"user_id":[1],"x":"&user_id=f&"}`),
	}
	for place, want := range map[httpvalue.Place][]string{
		httpvalue.InHeader: {"a+b"}, httpvalue.InPath: {"%41"}, httpvalue.InQuery: {"a b", "malformed"},
		httpvalue.InBody: {"f", "a", "7.0", "", "malformed"},
	} {
		if got := texts(r, place, "user_id"); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", place, got, want)
		}
	}
}

func TestReadings(t *testing.T) {
	r := httpvalue.Request{Query: "a=1#2", Body: parse(t, formType, "a=3;4")}
	var got []string
	for _, reading := range r.Readings(nil) {
		got = append(got, fmt.Sprint(texts(&reading, httpvalue.InQuery, "a"), texts(&reading, httpvalue.InBody, "a")))
	}
	if want := []string{"[1#2] [3]", "[1] [3]", "[1#2] [3;4]", "[1] [3;4]"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestReplaceSecret(t *testing.T) {
	for form, want := range map[string]string{
		"a=%zz&&key=o%6Cd&b=1;2":      "a=%zz&&key=new&b=1;2",
		"key=other&key=old&key=old":   "key=&key=new&key=",
		"text=a;key=old":              "text=a;key=",
		"key=old;text=a":              "key=;text=a",
		"KEY=old&key[]=old&key":       "KEY=&key[]=&key",
		`{"text":"repeat &key=old&"}`: `{"text":"repeat &key=old&"}`,
	} {
		if got := parse(t, formType, form).ReplaceSecret([]string{"key"}, "old", "new").String(); got != want {
			t.Errorf("%s: %s, want %s", form, got, want)
		}
	}
}

// naiveItems counts the items of port as a server does that splits a query at these separators.
func naiveItems(query, separators string) (items int) {
	for pair := range strings.FieldsFuncSeq(query, func(c rune) bool { return strings.ContainsRune(separators, c) }) {
		name, value, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name)
		value, err := url.QueryUnescape(value)
		if name, _, _ = strings.Cut(name, "["); err == nil && strings.EqualFold(name, "port") {
			items += len(strings.Split(value, ","))
		}
	}
	return items
}

func TestNoServerFindsMoreItemsInAQuery(t *testing.T) {
	piece := rapid.SampledFrom([]string{"port=", "&port=", "PORT", "p%6Frt", "[]", "[", "=", "&", ";", "#", ",", "%2C", "%3B", "%26", "%", "+", "a"})
	rapid.Check(t, func(t *rapid.T) {
		query := strings.Join(rapid.SliceOfN(piece, 0, 20).Draw(t, "query"), "")
		got, _ := (&httpvalue.Request{Query: query}).Items("port")
		cut, _, _ := strings.Cut(query, "#")
		if most := max(naiveItems(query, "&"), naiveItems(query, "&;"), naiveItems(cut, "&"), naiveItems(cut, "&;")); got < most {
			t.Fatalf("%s has %d items, but a server finds %d", query, got, most)
		}
	})
}

func TestOrdinaryRequestsPayExactly(t *testing.T) {
	name := rapid.SampledFrom([]string{"port", "ports", "airport", "x"})
	fields := rapid.MapOf(name, rapid.SliceOfN(rapid.StringMatching(`[a-z,;&=#%+"é ]{0,6}`), 1, 4))
	rapid.Check(t, func(t *rapid.T) {
		query, object := url.Values(fields.Draw(t, "query")), fields.Draw(t, "object")
		text, _ := json.Marshal(object)
		r := &httpvalue.Request{Query: query.Encode(), Body: parse(t, jsonType, string(text))}
		if got, _ := r.Items("port"); got != naiveItems(r.Query, "&")+len(object["port"]) {
			t.Fatalf("%s and %s have %d items", r.Query, text, got)
		}
		if got := texts(r, httpvalue.InQuery, "port"); !slices.Equal(got, query["port"]) {
			t.Fatalf("%s has the values %q", r.Query, got)
		}
	})
}

func FuzzBody(f *testing.F) {
	f.Add(formType, "port=a,b;PORT[]=%2C&key=old")
	f.Add(jsonType, `{"port":[1,{"a":2}],"Port":"a,b","key":null}`)
	f.Add("", `{"x":"&port=%u002c&key=old&"}`)
	f.Fuzz(func(t *testing.T, contentType, text string) {
		body, err := httpvalue.ParseBody(http.Header{"Content-Type": {contentType}}, text)
		if err != nil {
			return
		}
		r := &httpvalue.Request{Body: body}
		items, found := r.Items("port")
		if items > len(text) || found != (len(texts(r, httpvalue.InBody, "port")) > 0) {
			t.Fatalf("%d items, found: %t", items, found)
		}
		var decoded struct{ Port []any }
		if json.Unmarshal([]byte(text), &decoded) == nil && len(decoded.Port) > items {
			t.Fatalf("%d items, but package json finds %d", items, len(decoded.Port))
		}
		swapped := &httpvalue.Request{Body: parse(t, contentType, body.ReplaceSecret([]string{"key"}, "old", "new").String())}
		if after, _ := swapped.Items("port"); after > items {
			t.Fatalf("%d items, but %d after replacing the key", items, after)
		}
	})
}
