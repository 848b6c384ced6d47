package envoyrules

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/overten/sluice/internal/configfile/filewatch"
	"github.com/overten/sluice/internal/configfile/textfile"
)

// maxSize bounds the files together, in bytes.
const maxSize = 16 << 20

// A File is a configuration file that was read.
type File struct {
	Path string
	Text []byte
}

// Load reads the file at path or, if that is a folder, all files in it and below, but for those whose names begin with a dot, and those that
// people and editors leave beside them. It follows links, and reads each file once. The error is an [*Error] if the content is wrong; only then may there be
// a Config with it.
func Load(path string, mergeDomains bool) (*Config, error) { return Reload(nil, path, mergeDomains) }

// Reload is [Load] for files that replace the Config old, which may be nil. A rule that has become wrong stays as old has it. A file that
// has a mistake outside of a rate_limit loses none of the rules that old has from it. path is a file or a folder. With
// mergeDomains several files may have one domain. If the content has mistakes, the error is an [*Error], and the Config has the
// usable rules or is nil without any. After any other error the Config is nil. old is not changed.
func Reload(old *Config, path string, mergeDomains bool) (*Config, error) {
	files, skipped, err := read(path)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s: the directory has no configuration files: add a file such as shop.yaml (names that start with a dot are ignored)", path)
	}
	c, err := parseAfter(old, files, mergeDomains)
	if c == nil {
		return nil, err
	}
	c.warnings = append(c.warnings, skipped...)
	return c, err
}

// isOther reports whether a file of that name is no configuration: a text about them, or what an editor left.
func isOther(name string) bool {
	return strings.HasPrefix(name, "#") || slices.Contains([]string{".md", ".bak", ".orig", ".swp"}, filepath.Ext(name)) || strings.HasSuffix(name, "~")
}

// Watch returns a watcher for the files that [Load] reads at path.
func Watch(path string) *filewatch.Watcher { return filewatch.NewIgnoring(path, isOther) }

// whySkipped returns the warning for an entry of a folder that is not read, or "" if it is read.
func whySkipped(kind filewatch.Kind) string {
	switch kind {
	case filewatch.Ignored:
		return "was skipped, because it looks like documentation or an editor's backup: if it contains limits, rename it to end in .yaml"
	case filewatch.Special:
		return "was skipped, because it is not a regular file: if it contains limits, replace it with a regular file"
	case filewatch.Loop:
		return "was skipped, because it links to one of its own parent directories or to a parent of the rules directory: " +
			"link to a directory that contains only rules"
	case filewatch.File, filewatch.Broken:
	}
	return ""
}

// read returns the file at path or, for a folder, the files that filewatch.List finds there. skipped
// has a warning for each other entry. More than maxSize bytes in all are an error. Errors name the path.
func read(path string) (files []File, skipped []Problem, err error) {
	entries := []filewatch.Entry{{Path: path, Kind: filewatch.File}} // if it is missing, reading it says why
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		if entries, err = filewatch.List(path, isOther); err != nil {
			return nil, nil, withPath(failedPath(err, path), err)
		}
	}
	room := int64(maxSize)
	for _, e := range entries {
		if why := whySkipped(e.Kind); why != "" {
			skipped = append(skipped, Problem{File: e.Path, Text: why})
			continue
		}
		text, err := textfile.Read(e.Path, room)
		if err != nil && e.Kind == filewatch.Broken {
			return nil, nil, fmt.Errorf("%w: the symbolic link is broken, so restore its target or remove the link", withPath(e.Path, err))
		}
		if err != nil {
			return nil, nil, withPath(e.Path, err)
		}
		room -= int64(len(text))
		files = append(files, File{e.Path, text})
	}
	return files, skipped, nil
}

// failedPath returns the path that err names, or fallback if it names none.
func failedPath(err error, fallback string) string {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Path
	}
	return fallback
}

// withPath returns err with path before it, once.
func withPath(path string, err error) error {
	if of, ok := errors.AsType[*fs.PathError](err); ok {
		err = of.Err
	}
	return fmt.Errorf("%s: %w", path, err)
}
