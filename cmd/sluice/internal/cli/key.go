package cli

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// KeyFlags name whom a command for operators is about: a key, or an organization.
type KeyFlags struct{ key, name, hash, organization string }

// Add defines the flags on cmd.
func (f *KeyFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.key, "key", "", "the API key, or - to read it from standard input")
	cmd.Flags().StringVar(&f.name, "name", "", "find a key or an organization by its name (this flag ignores SLUICE_NAME)")
	cmd.Flags().StringVar(&f.hash, "hash", "", "find a key by the first 8 or more hex `digits` of its identity or SHA-256")
	cmd.Flags().StringVar(&f.organization, "organization", "", "select an organization's shared limits, by its `name` in the policy or its ID in your application")
}

// Read returns a request for the key or organization that the flags of cmd name. It returns an error unless exactly one of --key,
// --name, --hash and --organization has a value. Variables count only if none of these is typed, and SLUICE_NAME never does: it
// names a node. For "--key -" it reads the standard input to its end. The flags must be parsed, and CompleteFlags must have run.
// Only a request for an organization has a Tier.
func (f *KeyFlags) Read(cmd *cobra.Command) (*adminv1.InspectRequest, error) {
	given, inherited := f.given(cmd)
	if len(given) == 0 {
		given = inherited
	}
	switch {
	case len(given) == 0:
		return nil, errors.New("--key: is missing: pass --key, --name, --hash or --organization")
	case len(given) > 1:
		return nil, fmt.Errorf("--%s: can't be combined with --%s: remove one of the two flags", given[1], given[0])
	case cmd.Flags().Lookup(given[0]).Value.String() == "":
		return nil, fmt.Errorf("--%s: is missing", given[0])
	case given[0] == "organization":
		return &adminv1.InspectRequest{Key: f.organization, Tier: policy.OrganizationTier}, nil
	case given[0] == "name":
		return &adminv1.InspectRequest{Name: f.name}, nil
	case given[0] == "hash":
		return &adminv1.InspectRequest{Hash: f.hash}, nil
	}
	key, err := KeyOfFlag(cmd, f.key)
	return &adminv1.InspectRequest{Key: key}, err
}

// KeyOfFlag returns the API key for this value of --key. It reads the standard input if the value is "-".
func KeyOfFlag(cmd *cobra.Command, value string) (string, error) {
	if value == "-" {
		return ReadKey(cmd.InOrStdin())
	}
	return value, CheckKeyFlag(value)
}

// CheckKeyFlag returns an error if a value of --key is evidently more than an API key.
func CheckKeyFlag(key string) error {
	if err := textfile.CheckBareKey(key); err != nil {
		return fmt.Errorf("--key: %w", err)
	}
	return nil
}

// Typed returns the name of one of the flags that is on the command line, or "" if none is.
func (f *KeyFlags) Typed(cmd *cobra.Command) string {
	if typed, _ := f.given(cmd); len(typed) > 0 {
		return typed[0]
	}
	return ""
}

// given returns the names of the flags that are on the command line, and of those that variables have set.
func (*KeyFlags) given(cmd *cobra.Command) (typed, inherited []string) {
	for _, name := range []string{"key", "organization", "name", "hash"} {
		switch flag := cmd.Flags().Lookup(name); {
		case len(flag.Annotations[SetByVariable]) == 0 && flag.Changed:
			typed = append(typed, name)
		case flag.Changed && name != "name":
			inherited = append(inherited, name)
		}
	}
	return typed, inherited
}

// TextsValue is the value of a flag that may be given several times, each time with one text. A comma separates nothing,
// as keys may have some.
type TextsValue []string

func (v *TextsValue) Set(text string) error {
	*v = append(*v, text)
	return nil
}

func (v *TextsValue) String() string { return strings.Join(*v, ", ") }

// Type is that of a flag with one text, which scripts may have known it as.
func (v *TextsValue) Type() string { return "string" }

var blankLinesAtEnd = regexp.MustCompile(`[\r\n]\s*$`)

// ReadKey returns the API key that r has, without a byte-order mark and blank lines at the end. It returns an error
// if there is more than the key, such as blanks, quotes, Bearer or a second line: they would count as part of the key, and so
// name another key. An empty key, and one above limiter.MaxKeyLen bytes, are errors too. ReadKey blocks until r ends or has given
// too much.
func ReadKey(r io.Reader) (string, error) {
	const most = 2*limiter.MaxKeyLen + 8 // in UTF-16, with a mark and the end of a line
	b, err := io.ReadAll(io.LimitReader(r, most))
	if err != nil {
		return "", err
	}
	key := blankLinesAtEnd.ReplaceAllString(string(textfile.Decode(b)), "")
	if strings.TrimSpace(key) == "" || len(key) > limiter.MaxKeyLen {
		return "", fmt.Errorf("the key on standard input must have 1 to %d bytes", limiter.MaxKeyLen)
	}
	if strings.ContainsAny(key, "\r\n") {
		return "", errors.New("standard input has several lines: it must contain only the key")
	}
	if line, cause := textfile.Check([]byte(key)); cause != "" {
		return "", fmt.Errorf("the key on standard input, line %d: %s", line, cause)
	}
	for line := range textfile.Lines([]byte(key)) {
		if line.Value != key {
			return "", errors.New("the key on standard input has spaces or quotes around it, or a comment after it: pass only the key")
		}
	}
	if err := textfile.CheckBareKey(key); err != nil {
		return "", fmt.Errorf("the key on standard input %w", err)
	}
	return key, nil
}
