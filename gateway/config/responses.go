package config

import (
	"cmp"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter/contract"
)

// This file reads responses and respond, and translates their shorthands refusals and show.

// MaxErrorBody is the size in bytes up to which the gateway passes on an error body. It also limits the
// body of a template.
const MaxErrorBody = 64 << 10

const (
	maxEntries       = 100     // of responses, and of each respond
	maxEntryHeaders  = 32      // of one entry
	maxHeaderValue   = 4 << 10 // bytes
	maxTemplateBytes = 8 << 20 // of all templates in a file, which aliases can repeat
)

// A responseDecoder reads templates.
type responseDecoder struct{ *decoder }

// responses returns the entries of refusals and then those of responses. m is the whole file.
func (d responseDecoder) responses(m yamlfile.Mapping) template.List {
	all := d.refusals(m.Get("refusals"))
	for _, f := range d.entries(m.Get("responses")) {
		fields, ok := d.Mapping(f, "when", "headers", "status", "body", "type", "message")
		if ok && (len(f.Value.Content) == 0 || len(f.Value.Content) == 2 && fields.Get("when").Given()) {
			d.Report(f, "changes nothing: add headers, status, body or message to this entry, without a dash in front of them")
		}
		all = append(all, d.entry(fields, "error", "reason", "meter", "window", "also", "tier"))
		d.rejectUsage(&all[len(all)-1], "")
	}
	return all
}

// respond returns the entries of the route m, or nil if the upstream serves it.
func (d responseDecoder) respond(m yamlfile.Mapping) (all template.List) {
	var show string
	f := m.Get("respond")
	switch given := d.text(m.Get("show"), &show); {
	case given && show != "usage":
		d.Report(m.Get("show"), "must be usage, is %q", show)
	case given && f.Given():
		d.Report(m.Get("show"), "can't be combined with respond: remove it, and write ${usage} in the body of respond")
	case given:
		return template.UsageDocument
	}
	items := []field{f}
	if !f.Given() || f.Value.Kind == yaml.SequenceNode {
		if items = d.entries(f); f.Given() && len(f.Value.Content) == 0 {
			d.Report(f, "must have an entry, such as {body: '${usage}'}: omit the field to forward requests to the upstream")
		}
	}
	for _, item := range items {
		fields, _ := d.Mapping(item, "when", "headers", "status", "body", "type")
		all = append(all, d.entry(fields, "tier"))
		d.rejectUsage(&all[len(all)-1], "body")
	}
	return all
}

// rejectUsage reports each field of e that has ${usage}, except the one with the name allowed.
func (d responseDecoder) rejectUsage(e *template.Entry, allowed string) {
	for name, p := range e.Placeholders() {
		if path := yamlfile.Join(e.Field, name); p.Name == template.Usage && name != allowed {
			d.Report(field{Path: path, Line: d.line(path)}, "${usage} is allowed only in the body of a route's respond: use a count such as ${used} instead")
		}
	}
}

func (d responseDecoder) entries(f field) []field {
	items, _ := d.Items(f)
	if len(items) > maxEntries {
		d.Report(f, "must have at most %d entries, has %d", maxEntries, len(items))
		return nil
	}
	return items
}

// refusals returns an entry for each error code in the mapping f. Their texts are literal.
func (d responseDecoder) refusals(f field) (all template.List) {
	byCode, _ := d.Mapping(f, errorCodes()...)
	for _, code := range errorCodes() {
		m, ok := d.Mapping(byCode.Get(code), "message", "body", "type")
		if !ok {
			continue
		}
		if !m.Get("message").Given() && !m.Get("body").Given() {
			d.Report(m.Field, "must have either a message, or a body that replaces the default error body")
		}
		e := template.Entry{Field: m.Path, When: template.When{Errors: []contract.Code{contract.Code(code)}}}
		switch t := d.errorText(m); {
		case t.hasBody:
			e.Body = template.LiteralBody(t.body, t.contentType)
		case t.message != "":
			e.Message = new(template.Literal(t.message))
		}
		all = append(all, e)
	}
	return all
}

func errorCodes() (codes []string) {
	for _, entry := range contract.Catalogue() {
		codes = append(codes, string(entry.Code))
	}
	return codes
}

// entry compiles the entry m, whose when may have these fields.
func (d responseDecoder) entry(m yamlfile.Mapping, conditions ...string) template.Entry {
	e := template.Entry{Field: m.Path, When: d.when(m.Get("when"), conditions), Headers: d.headers(m.Get("headers"))}
	if status, ok := d.Integer(m.Get("status"), http.StatusOK, 599); ok {
		e.Status = int(status)
	}
	if e.Status == http.StatusNoContent || e.Status == http.StatusResetContent || e.Status == http.StatusNotModified {
		d.Report(m.Get("status"), "can't be %d, because such a response has no body: use another status, such as 200", e.Status)
	}
	var err error
	switch t := d.errorText(m); {
	case t.hasBody:
		f := m.Get("body")
		if f.Value.Style&yaml.LiteralStyle != 0 {
			e.BodyLine = f.Value.Line + 1
		}
		if e.Body, err = template.ParseBody(t.body, t.contentType); err != nil {
			if syntax, ok := errors.AsType[*template.SyntaxError](err); ok {
				f.Line = cmp.Or(bodyLineOf(&e, &syntax.Placeholder), f.Line)
			}
			d.Report(f, "%v", err)
		}
	case t.message != "":
		e.Message = new(template.Text)
		if *e.Message, err = template.Parse(t.message); err != nil {
			d.Report(m.Get("message"), "%v", err)
		}
	}
	return e
}

// bodyLineOf returns the line of the file that has p, a placeholder in the body of e, or 0 if that is unknown.
func bodyLineOf(e *template.Entry, p *template.Placeholder) int {
	if e.BodyLine == 0 {
		return 0
	}
	return e.BodyLine + p.Line
}

// An errorText has the fields body, type and message of an entry.
type errorText struct {
	hasBody                    bool
	body, contentType, message string
}

func (d responseDecoder) errorText(m yamlfile.Mapping) (t errorText) {
	body := m.Get("body")
	if body.Given() && (body.Value.Kind == yaml.MappingNode || body.Value.Kind == yaml.SequenceNode) {
		d.Report(body, `must be text: put single quotes around JSON, as in body: '{"error": "slow down"}'`)
	} else {
		t.body, t.hasBody = d.template(body, MaxErrorBody)
	}
	if f := m.Get("message"); d.text(f, &t.message) {
		t.message, _ = d.template(f, MaxErrorBody)
	}
	if f := m.Get("type"); d.text(f, &t.contentType) {
		if _, _, err := mime.ParseMediaType(t.contentType); err != nil || strings.ContainsFunc(t.contentType, httptext.Unprintable) {
			d.Report(f, "must be a media type such as application/problem+json, is %q", t.contentType)
		}
	}
	switch {
	case body.Given() && m.Get("message").Given():
		d.Report(m.Field, "cannot have both message and body: put the message in the body, and remove message")
	case !body.Given() && m.Get("type").Given():
		d.Report(m.Get("type"), "sets the media type of body, but body is missing")
	}
	return t
}

// template returns the text of a template as it is written, even if YAML takes it for a number.
func (d responseDecoder) template(f field, maxBytes int) (text string, ok bool) {
	if !d.Is(f, yaml.ScalarNode, "text in quotes") {
		return "", false
	}
	text, before := f.Value.Value, d.templateBytes
	switch d.templateBytes += len(text); {
	case f.Value.Tag == "!!null":
		d.Report(f, `has no value: write one, or "" for an empty text`)
	case len(text) > maxBytes:
		d.Report(f, "must be at most %d bytes, is %d", maxBytes, len(text))
	case d.templateBytes <= maxTemplateBytes:
		return text, true
	case before <= maxTemplateBytes:
		d.Report(f, "the templates of a file must have at most %d MiB in all: repeat fewer of them", maxTemplateBytes>>20)
	}
	return "", false
}

// headers compiles the mapping f. The result is nil only if f is absent or wrong.
func (d responseDecoder) headers(f field) []template.Header {
	if !d.Is(f, yaml.MappingNode, `a mapping such as {Credits-Left: "${remaining}"}`) {
		return nil
	}
	names := namesIn(f)
	if len(names) > maxEntryHeaders {
		d.Report(f, "must have at most %d headers, has %d", maxEntryHeaders, len(names))
		return nil
	}
	m, _ := d.Mapping(f, names...)
	all := []template.Header{}
	for i, name := range names {
		value, ok := d.template(m.Get(name), maxHeaderValue)
		header, err := template.ParseHeader(name, value)
		switch {
		case !ok || slices.Contains(names[:i], name): // reported already
		case err != nil:
			d.Report(m.Get(name), "%v", err)
		case slices.ContainsFunc(all, func(h template.Header) bool { return h.Key == header.Key }):
			d.Report(m.Get(name), "is given twice, because the names of headers have no case: remove one")
		default:
			all = append(all, header)
		}
	}
	return all
}

func (d responseDecoder) when(f field, conditions []string) (w template.When) {
	m, _ := d.Mapping(f, conditions...)
	w.Errors = conditionValues(d, m.Get("error"), func(text string) (contract.Code, error) {
		return contract.Code(text), checkChoice(text, errorCodes())
	})
	w.Reasons = conditionValues(d, m.Get("reason"), func(text string) (string, error) { return text, checkChoice(text, template.Reasons()) })
	w.Meters = conditionValues(d, m.Get("meter"), func(text string) (string, error) { return text, template.CheckMeter(text) })
	w.Windows = conditionValues(d, m.Get("window"), template.ParseWindow)
	anyName := func(text string) (string, error) { return text, nil }
	w.Also, w.Tiers = conditionValues(d, m.Get("also"), anyName), conditionValues(d, m.Get("tier"), anyName)
	return w
}

// conditionValues returns the value in f, or the values in the list f.
func conditionValues[T any](d responseDecoder, f field, parse func(string) (T, error)) (values []T) {
	items := []field{f}
	if f.Given() && f.Value.Kind == yaml.SequenceNode {
		if items, _ = d.Items(f); len(items) == 0 {
			d.Report(f, "must list at least one value: omit the field to match any")
		}
	}
	for _, item := range items {
		var text string
		if !d.text(item, &text) {
			continue
		}
		value, err := parse(text)
		if err != nil {
			d.Report(item, "%v", err)
		}
		values = append(values, value)
	}
	return values
}

func checkChoice(text string, choices []string) error {
	if slices.Contains(choices, text) {
		return nil
	}
	return fmt.Errorf("must be one of %s, is %q", strings.Join(choices, ", "), text)
}
