package rules

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/textfile"
)

// maxSize bounds the files together, in bytes.
const maxSize = 16 << 20

// A File is a configuration file that was read.
type File struct {
	Path string
	Text []byte
}

// Load reads the file at path or, if that is a folder, all files in it and below, but for those whose names begin with a dot, and those that
// people and editors leave beside them: see [Parse]. The error is an [*Error] if the content is wrong; only then may there be
// a Config with it.
func Load(path string, mergeDomains bool) (*Config, error) { return Reload(nil, path, mergeDomains) }

// Reload is [Load] for files that replace the Config old, which may be nil. A rule that has become wrong stays as old has it. A file that
// has a mistake outside of a rate_limit loses none of the rules that old has from it. path is a file or a folder. With
// mergeDomains several files may have one domain. If the content has mistakes, the error is an [*Error], and the Config has the
// usable rules or is nil without any. After any other error the Config is nil. old is not changed.
func Reload(old *Config, path string, mergeDomains bool) (*Config, error) {
	files, others, err := read(path)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s: the folder has no configuration: put files there as shop.yaml, whose names do not begin with a dot", path)
	}
	c, err := parseAfter(old, files, mergeDomains)
	if c == nil {
		return nil, err
	}
	for _, other := range others {
		c.warnings = append(c.warnings, Problem{File: other, Text: "is not read, as it seems to be a text or an editor's copy: if it has limits, name it .yaml"})
	}
	return c, err
}

// isOther reports whether a file of that name is no configuration: a text about them, or what an editor left.
func isOther(name string) bool {
	return strings.HasPrefix(name, "#") || slices.Contains([]string{".md", ".bak", ".orig", ".swp"}, filepath.Ext(name)) || strings.HasSuffix(name, "~")
}

// read returns the file at path or, for a folder, the files in it and below, up to maxSize bytes in all. others are the paths of
// texts and editors' copies in the folder, which it does not read. It skips names that begin with a dot, and links to further
// folders. The error names the path. More than maxSize bytes are an error. After an error the other results must not be used.
func read(path string) (files []File, others []string, err error) {
	info, err := os.Stat(path)
	room := int64(maxSize)
	add := func(path string) error {
		text, err := textfile.Read(path, room)
		if err != nil {
			return withPath(path, err)
		}
		room -= int64(len(text))
		files = append(files, File{path, text})
		return nil
	}
	if err != nil || !info.IsDir() {
		err = add(path) // which explains why there is no file
		return files, nil, err
	}
	root := path + string(filepath.Separator) // so a link to a folder is followed
	err = filepath.WalkDir(root, func(at string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return withPath(at, err)
		case at == root:
			return nil
		case strings.HasPrefix(entry.Name(), ".") && entry.IsDir(): // Kubernetes keeps the versions of a ConfigMap in such folders
			return filepath.SkipDir
		case strings.HasPrefix(entry.Name(), ".") || entry.IsDir():
			return nil
		}
		if info, err := os.Stat(at); err == nil && info.IsDir() { // a link
			return nil
		}
		if isOther(entry.Name()) {
			others = append(others, at)
			return nil
		}
		return add(at)
	})
	return files, others, err
}

// withPath returns err with path before it, once.
func withPath(path string, err error) error {
	var of *fs.PathError
	if errors.As(err, &of) {
		err = of.Err
	}
	return fmt.Errorf("%s: %w", path, err)
}
