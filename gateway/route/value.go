package route

import (
	"slices"
	"strings"

	"github.com/overten/sluice/internal/web/httpvalue"
)

// valueIn returns the value of a header, a parameter or a field, or "" if there is none. It returns false if
// the value is malformed, or if the request has several that contradict each other.
func (p Part) valueIn(req *httpvalue.Request) (value string, ok bool) {
	places := []httpvalue.Place{httpvalue.Place(p.Kind), httpvalue.InQuery}
	if p.Kind != ByBody { // many frameworks merge the query into the body's fields
		places = places[:1]
	}
	found := false
	for _, place := range places {
		for v := range req.Values(place, p.Name) {
			text, ok := v.Text()
			if text = p.canonical(text); !ok || found && text != value {
				return "", false
			}
			value, found = text, true
		}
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
