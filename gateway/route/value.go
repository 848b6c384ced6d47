package route

import (
	"net/http"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/web/httpvalue"
)

// A target is one reading of a request's path and query, with their escapes.
type target struct{ path, query string }

// queryReadings appends to list the queries that upstreams may take query for. For some it ends at
// a #, and for some a semicolon doesn't end a parameter.
func queryReadings(list []string, query string) []string {
	list = append(list, query)
	if before, _, found := strings.Cut(query, "#"); found {
		list = append(list, before)
	}
	for _, reading := range list {
		if strings.Contains(reading, ";") {
			list = append(list, strings.ReplaceAll(reading, ";", "%3B"))
		}
	}
	return list
}

// valueIn returns the value of a header, a query parameter or a path variable, or "" if there is none. It
// returns false if the value is malformed, or if the request has several that contradict each other.
func (p Part) valueIn(req *http.Request, t target) (value string, ok bool) {
	from := httpvalue.Request{Header: req.Header, Query: t.query}
	switch {
	case p.Kind == ByPath:
		from.Path = []string{p.Variable.In(t.path)}
	case p.Kind == ByHeader && strings.EqualFold(p.Name, "Host"): // net/http keeps it apart from the other headers
		return p.canonical(strings.ToLower(req.Host)), true
	}
	found := false
	for v := range from.Values(httpvalue.Place(p.Kind), p.Name) {
		text, ok := v.Text()
		if text = p.canonical(text); !ok || found && text != value {
			return "", false
		}
		value, found = text, true
	}
	return value, true
}

// canonical returns the form in which values are compared.
func (p Part) canonical(value string) string {
	if value = strings.TrimSpace(value); p.Normalize {
		return p.normalized(value)
	}
	return value
}

// normalized returns value in lowercase, without a format suffix if it is in the path, and without its
// leading zeros if it is a whole number.
func (p Part) normalized(value string) string {
	if value = strings.ToLower(value); p.Kind == ByPath {
		value = withoutFormat(value)
	}
	if value == "" || strings.Trim(value, "0123456789") != "" {
		return value
	}
	return strings.TrimLeft(value[:len(value)-1], "0") + value[len(value)-1:]
}

// formats are the suffixes by which frameworks such as Rails choose the format of a response.
var formats = strings.Fields("json jsonp jsonl geojson xml html htm text txt md csv tsv yaml yml js css rss atom ics vcf vtt " +
	"pdf xls xlsx zip gzip turbo_stream png jpg jpeg gif bmp tiff svg webp mp3 mp4 m4a mpeg ogg webm")

// withoutFormat removes all format suffixes, so that an item named a.csv is the same as a.csv.json.
func withoutFormat(value string) string {
	for {
		base, suffix, _ := strings.CutLast(value, ".")
		if base == "" || !slices.Contains(formats, suffix) {
			return value
		}
		value = base
	}
}
