package textfile

import (
	"bytes"
	"regexp"
)

// Kinds of files that Sluice reads, as Kind returns them.
const (
	Policy        = "a policy (for --policy)"
	RateLimit     = "an envoyproxy/ratelimit configuration (for --envoy-config)"
	GatewayConfig = "a sluice gateway configuration (for --config)"
	PEM           = "a PEM certificate or key"
)

// kinds has what the files of each kind have in a line that is not indented. The first that a file has counts, so
// Sluice's own come first: a field of another program may be a mistake in them.
var kinds = []struct {
	line *regexp.Regexp
	kind string
}{
	{field("tiers"), Policy},
	{field("limiter|routes|key_prefixes|sync_ceiling"), GatewayConfig},
	{field("domain|descriptors"), RateLimit},
	{field("apiVersion"), "a Kubernetes manifest (from a ConfigMap, use only the text under data)"},
	{field("static_resources|dynamic_resources"), "an Envoy configuration"},
	{field("entryPoints|providers|http"), "a Traefik configuration"},
	{field("replicas|image"), "a Helm values file (the policy is under policy.document)"},
	{regexp.MustCompile(`(?m)^(?:frontend|backend|defaults|global)(?:[ \t][^:\n]*)?$`), "an HAProxy configuration"},
	{regexp.MustCompile(`(?m)^` + blockHead + blankLines + directive), "an nginx or Caddy configuration"},
	{regexp.MustCompile(`(?m)^-----BEGIN `), PEM},
}

// The parts of a block of nginx or Caddy. A brace alone says nothing, as YAML, JSON and comments have them too.
const (
	blockHead  = `[\w:(*][^"'#\n]*\{[ \t]*\n`
	blankLines = `(?:[ \t]*(?:#.*)?\n)*`
	directive  = `[ \t]*@?\w+(?:[ \t]+[^:=\s]|;|$)` // a word without the colon of a field
)

// field matches a field of that name, or of one of several, at the top level of YAML or JSON.
func field(names string) *regexp.Regexp {
	return regexp.MustCompile(`(?m)^(?:\{[ \t]*)?["']?(?:` + names + `)["']?[ \t]*:(?:[^/]|$)`)
}

// maxKindSize is how much of a file Kind looks at, in bytes.
const maxKindSize = 1 << 20

// Kind returns what a file seems to be, for errors about one that was given to the wrong flag, and the line that shows it. It returns "" if it
// cannot tell.
func Kind(data []byte) (kind string, line int) {
	text := Decode(data)
	text = text[:min(len(text), maxKindSize)]
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	for _, k := range kinds {
		if at := k.line.FindIndex(text); at != nil {
			return k.kind, 1 + bytes.Count(text[:at[0]], []byte("\n"))
		}
	}
	return "", 0
}
