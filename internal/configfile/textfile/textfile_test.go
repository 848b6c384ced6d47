package textfile_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"unicode/utf16"

	"github.com/overten/sluice/internal/configfile/textfile"
)

// utf16Text returns text as PowerShell's > writes it, or with the bytes of each unit exchanged.
func utf16Text(text string, bigEndian bool) []byte {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\uFEFF" + text)) {
		if bigEndian {
			b = append(b, byte(unit>>8), byte(unit))
		} else {
			b = append(b, byte(unit), byte(unit>>8))
		}
	}
	return b
}

func TestDecode(t *testing.T) {
	const text = "tiers: größer 𝄞\r\n"
	for name, data := range map[string][]byte{
		"as it is":                 []byte(text),
		"with a mark":              []byte("\uFEFF" + text),
		"UTF-16, little end first": utf16Text(text, false),
		"UTF-16, big end first":    utf16Text(text, true),
	} {
		if got := string(textfile.Decode(data)); got != text {
			t.Errorf("%s: %q, want %q", name, got, text)
		}
	}
	if got := string(textfile.Decode(append(utf16Text(text, false), 'x'))); got != text+"\uFFFD" {
		t.Errorf("UTF-16 that is cut within a character: %q", got)
	}
	for _, mark := range []string{"", "\uFEFF"} {
		if got := textfile.Decode([]byte(mark + "z\xfcrich")); string(got) != "z\xfcrich" {
			t.Errorf("text of a code page has changed: %q", got)
		}
	}
}

func TestCheck(t *testing.T) {
	for text, want := range map[string]struct {
		line  int
		cause string
	}{
		"":             {1, ""},
		"ä\r\n\tb\n":   {3, ""},
		"a\nz\xfcrich": {2, "not UTF-8 text: save the file as UTF-8"},
		"a\x00b\x00":   {1, "the character U+0000 is not allowed in a text file: save the file as UTF-8"},
		"a\n\n\uFFFE":  {3, "the character U+FFFE is not allowed in a text file: save the file as UTF-8"},
	} {
		if line, cause := textfile.Check([]byte(text)); line != want.line || cause != want.cause {
			t.Errorf("%q: line %d: %q; want line %d: %q", text, line, cause, want.line, want.cause)
		}
	}
}

func TestLines(t *testing.T) {
	for text, want := range map[string][]textfile.Line{
		"":                             nil,
		"\n \t\n# none\n  # none":      nil,
		"a\nb":                         {{1, "a", "a"}, {2, "b", "b"}},
		"\uFEFFa\r\n\r\n b \r\n":       {{1, "a", "a"}, {3, "b", "b"}},
		"a\rb\r":                       {{1, "a", "a"}, {2, "b", "b"}},
		"a\n\uFEFFb\n\uFEFF# none\n":   {{1, "a", "a"}, {2, "b", "b"}},
		string(utf16Text("a", false)):  {{1, "a", "a"}},
		"a # of\tthe gateway":          {{1, "a # of\tthe gateway", "a"}},
		"a b\t#":                       {{1, "a b\t#", "a b"}},
		"a#b":                          {{1, "a#b", "a#b"}},
		`"a # b" # c`:                  {{1, `"a # b" # c`, "a # b"}},
		`'a'`:                          {{1, `'a'`, "a"}},
		`" a "`:                        {{1, `" a "`, " a "}},
		`"a'`:                          {{1, `"a'`, `"a'`}},
		`"a"b"`:                        {{1, `"a"b"`, `"a"b"`}},
		`"a"#b`:                        {{1, `"a"#b`, `"a"#b`}},
		`"`:                            {{1, `"`, `"`}},
		`""`:                           {{1, `""`, ""}},
		"\"a\" # it's\n'b' # \"quoted": {{1, `"a" # it's`, "a"}, {2, `'b' # "quoted`, "b"}},
	} {
		if got := slices.Collect(textfile.Lines([]byte(text))); !slices.Equal(got, want) {
			t.Errorf("%q: %+v, want %+v", text, got, want)
		}
	}
}

func TestRead(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	if err := os.WriteFile(path, []byte("\uFEFF12345"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := textfile.Read(path, 8); err != nil || string(got) != "\uFEFF12345" {
		t.Errorf("a file as large as may be: %q, %v; want its bytes as they are", got, err)
	}
	for path, want := range map[string]string{
		path:                         "the file is too large: it must have at most 7 bytes",
		"/dev/zero":                  "the file is too large: it must have at most 7 bytes",
		dir:                          "is a directory",
		filepath.Join(dir, "absent"): "no such file or directory",
	} {
		got, err := textfile.Read(path, 7)
		if of, ok := errors.AsType[*fs.PathError](err); !ok || of.Path != path || of.Err.Error() != want {
			t.Errorf("%s: %q, %v; want the cause %q", path, got, err, want)
		}
	}
}

// The error for a relative path says from where it counts. It can still be told from others.
func TestReadMissing(t *testing.T) {
	t.Chdir(t.TempDir())
	folder, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := textfile.Read("policy.yaml", 1); !errors.Is(err, fs.ErrNotExist) || err.Error() != "open policy.yaml: no such file or directory in "+folder {
		t.Error(err)
	}
	if _, err := textfile.Read("/no/such/file", 1); !errors.Is(err, fs.ErrNotExist) || err.Error() != "open /no/such/file: no such file or directory" {
		t.Error(err)
	}
}
