package textfile

import (
	"bytes"
	"regexp"
)

// Kinds of files that Sluice reads, as Kind returns them.
const (
	Policy        = "a policy, for --policy"
	RateLimit     = "a configuration of envoyproxy/ratelimit, for --envoy-config"
	GatewayConfig = "a configuration of sluice gateway, for its --config"
	PEM           = "a certificate or a key in PEM"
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
	{field("apiVersion"), "a manifest of Kubernetes: of a ConfigMap take only the text in its data"},
	{field("static_resources|dynamic_resources"), "a configuration of Envoy itself"},
	{field("entryPoints|providers|http"), "a configuration of Traefik"},
	{field("replicas|image"), "the values of the Helm chart, which have the policy below policy.document"},
	{regexp.MustCompile(`(?m)^(?:frontend|backend|defaults|global)(?:[ \t][^:\n]*)?$`), "a configuration of HAProxy"},
	{regexp.MustCompile(`(?m)^` + blockHead + blankLines + directive), "a configuration of nginx or Caddy"},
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
