package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/configfile/filewatch"
	"github.com/overten/sluice/internal/configfile/textfile"
)

// maxFileSize is the largest configuration file, in bytes.
const maxFileSize = 1 << 20

// ErrEmpty is the error for a configuration file that has no YAML value: only white space, comments, --- or null. A full
// disk or a failed template leaves such a file, and the defaults would open all routes to every tier.
var ErrEmpty = errors.New("the file is empty, so it has no routes and no policy: restore its contents, or write {} in it to use the defaults")

// A File is a configuration file and the files that it names. It notices when one of them changes. Its
// methods must not be called at the same time.
type File struct {
	path           string
	watch          *filewatch.Watcher
	named, before  map[string]*filewatch.Watcher // of the files that it names, and that it named at the Load before, by their paths
	decoder        *decoder                      // of the last Load, for the lines of the fields
	loaded         bool                          // Load has succeeded once
	keyLookup      *policy.KeyLookup             // of the last Load that succeeded
	hasUpstreamKey bool                          // in that Load
	empty          bool                          // the last Load found the file empty
	unread         string                        // why one of the files could not be read; "": both could
}

// Open returns the configuration file at path. It reads nothing yet.
func Open(path string) *File {
	return &File{path: path, watch: filewatch.New(path)}
}

// Load reads the file and those that it names. Fields that are missing have the values of [DefaultConfig].
// A relative path starts at the folder of the configuration file.
//
// Load returns an error for an unknown field, a field that is given twice, a value of the wrong type or out of range,
// and a route that cannot work. The error has a line for each problem, with the file's path and, if it is known, the
// number of the line. With an error the Config has only LimitingOff, as far as that could be read.
//
// An empty file gives the defaults the first time, so that a gateway can start with it: see [ConfigFile.Empty]. Once Load
// has succeeded, an empty file gives [ErrEmpty].
func (f *File) Load() (Config, error) {
	f.unread = ""
	data, err := f.read()
	if err != nil {
		return Config{}, fmt.Errorf("%s: %w", f.path, err)
	}
	if f.empty = isEmpty(data); f.empty && f.loaded {
		return Config{}, fmt.Errorf("%s: %w", f.path, ErrEmpty)
	}
	f.before, f.named = f.named, map[string]*filewatch.Watcher{}
	f.decoder = newDecoder()
	c, problems := f.decoder.parseConfig(data, namedFiles{f.readPolicy, f.readUpstreamKey, f.hasUpstreamKey})
	if len(problems) > 0 {
		return Config{LimitingOff: c.LimitingOff}, f.errorOf(problems)
	}
	f.loaded, f.keyLookup, f.hasUpstreamKey = true, c.Policy.KeyLookup(), c.UpstreamKey != ""
	return c, nil
}

// CheckUsable returns an error like that of Load for the mistakes of [Config.Unusable], or nil. c must be
// the result of the last Load.
func (f *File) CheckUsable(c *Config) error {
	problems := append(c.unusable(), c.staleTemplates()...)
	for i, p := range problems {
		problems[i].Line = cmp.Or(p.Line, f.decoder.line(p.Field))
	}
	return f.errorOf(problems)
}

func (f *File) errorOf(problems []problem) error {
	var errs []error
	for _, p := range problems {
		errs = append(errs, fmt.Errorf("%s: %v", f.path, p))
	}
	return errors.Join(errs...)
}

// Empty reports whether the file was empty when Load last read it, as [ErrEmpty] defines that.
func (f *File) Empty() bool { return f.empty }

// ReadFailure returns why the last Load could not read one of the files, or "" if it could.
func (f *File) ReadFailure() string { return f.unread }

func isEmpty(data []byte) bool {
	d := newDecoder()
	return d.document(data) == nil && len(d.Problems) == 0
}

// read returns the contents of the configuration file, and notes its state for changed. It returns an error if the
// file cannot be read.
func (f *File) read() ([]byte, error) {
	f.watch.BeginRead()
	data, err := textfile.Read(f.path, maxFileSize)
	if err != nil {
		f.watch.ReadFailed()
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = pathErr.Err
		}
		f.unread = err.Error()
		return nil, err
	}
	return data, nil
}

// beginRead must be called by Load just before it reads a file that the configuration names. A relative path starts at the
// folder of the configuration file. It adds the file to those that changed looks at, and returns the path to open and the
// file's watcher. If reading fails, the caller must call ReadFailed of the watcher.
func (f *File) beginRead(path string) (string, *filewatch.Watcher) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(f.path), path)
	}
	f.named[path] = cmp.Or(f.before[path], filewatch.New(path))
	f.named[path].BeginRead()
	return path, f.named[path]
}

// readPolicy loads the policy file at the path name, and watches it from now on. A relative path starts at the folder of the
// configuration file. If the file or one that it names cannot be read, as opposed to being invalid, readPolicy also sets
// f.unread, and changed keeps asking for another try. Only Load may call it.
func (f *File) readPolicy(name string) (*policy.Policy, error) {
	path, watch := f.beginRead(name)
	p, err := policy.Load(path)
	// Files that the gateway already uses aren't checked: it still has their contents, and their loss
	// must not hold up other changes.
	if err == nil && !lookup.SameConnection(p.KeyLookup(), f.keyLookup) {
		err = lookup.CheckFiles(p)
	}
	if wrong := (*policy.Error)(nil); err != nil && !errors.As(err, &wrong) {
		watch.ReadFailed()
		f.unread = err.Error()
	}
	return p, err
}

// readUpstreamKey returns the upstream's key from the file at the path name, and watches the file from now on. A relative path
// starts at the folder of the configuration file. If the file cannot be read, it sets f.unread. The error lacks name, which
// may be the key by mistake. Only Load may call it.
func (f *File) readUpstreamKey(name string) (string, error) {
	path, watch := f.beginRead(name)
	if abs, err := filepath.Abs(path); err == nil { // the error of a relative path names the working directory
		path = abs
	}
	data, err := textfile.Read(path, textfile.SmallFile)
	if err != nil {
		watch.ReadFailed()
		f.unread = err.Error()
		return "", fmt.Errorf("must be the path of the file that contains the key, relative to this file's directory: %w", errors.Unwrap(err))
	}
	return parseUpstreamKey(data)
}

// Changed reports whether the configuration file, or one that it names, should be read again: the caller then calls Load. Call it
// every [filewatch.Interval], and never at the same time as Load.
func (f *File) Changed() bool {
	changed := f.watch.Changed()
	for _, watch := range f.named {
		changed = watch.Changed() || changed
	}
	return changed
}

// IsPipe reports whether the configuration file is a pipe, which can be read only once.
func (f *File) IsPipe() bool { return f.watch.IsPipe() }
