package policy

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

type (
	field   = yamlfile.Field
	mapping = yamlfile.Mapping
)

// newDecoder returns the decoder for one policy file. The texts that callers report to it must not hold what could be a raw key.
func newDecoder() *yamlfile.Decoder {
	return &yamlfile.Decoder{
		Format:      yamlfile.Format{Name: "a policy file", MaxDepth: maxDepth, MaxRepeated: maxRepeated},
		MaxProblems: maxProblems,
		Elsewhere:   map[string]string{"time_zone": "put time_zone in a tier or a listed key, next to its windows"},
		// Within the directory any name may be a raw key in the wrong place.
		ShowUnknown: func(path, name string) bool { return !strings.HasPrefix(path, "keys[") && Showable(name) },
	}
}

// wordLike matches names as people give them to fields and tiers: one word, or a few that are joined by _ or
// -, with at most one short number.
var wordLike = regexp.MustCompile(`^[A-Za-z][a-z_-]{0,19}[0-9]{0,4}[a-z_-]{0,4}$`)

// Showable reports whether an error or a log may repeat a name from a file or a caller. Somebody may have put
// a raw key in the place of a name. So it refuses what does not look like a word, or looks like a secret key;
// errors then name the position instead.
func Showable(name string) bool {
	lower := strings.ToLower(name)
	return wordLike.MatchString(name) && !strings.HasPrefix(lower, "sk_") && !strings.HasPrefix(lower, "sk-")
}

// namedField returns the name and the value of entry i, from 0, of a mapping in which the file chooses the names. f must be a
// mapping with more than i entries. The path of entry has i in place of a name that may be a raw key.
func namedField(f field, i int) (name *yaml.Node, entry field) {
	name = f.Value.Content[2*i]
	entry = field{Value: f.Value.Content[2*i+1], Line: name.Line, Path: yamlfile.Index(f.Path, i)}
	if name.Kind == yaml.ScalarNode && Showable(name.Value) {
		entry.Path = yamlfile.Join(f.Path, name.Value)
	}
	return name, entry
}
