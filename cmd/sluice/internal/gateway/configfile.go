package gateway

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/overten/sluice/internal/filewatch"
	"github.com/overten/sluice/internal/textfile"
	"github.com/overten/sluice/limiter/policy"
)

// maxFileSize is the largest configuration file, in bytes.
const maxFileSize = 1 << 20

// A ConfigFile is a configuration file and the files that it names. It notices when one of them changes. Its
// methods must not be called at the same time.
type ConfigFile struct {
	path          string
	watch         *filewatch.Watcher
	named, before map[string]*filewatch.Watcher // of the files that it names, and that it named at the Load before, by their paths
	loaded        bool                          // Load has succeeded once
	unread        string                        // why one of the files could not be read; "": both could
}

// OpenConfig returns the configuration file at path. It reads nothing yet.
func OpenConfig(path string) *ConfigFile {
	return &ConfigFile{path: path, watch: filewatch.New(path)}
}

// Load reads the file and those that it names. Fields that are missing have the values of [DefaultConfig].
// A relative path starts at the folder of the configuration file.
//
// Load returns an error for an unknown field, a field that is given twice, a value of the wrong type or out of range,
// and a route that cannot work. The error has a line for each problem, with the file's path and, if it is known, the
// number of the line. With an error the Config has only LimitingOff, as far as that could be read.
func (f *ConfigFile) Load() (Config, error) {
	f.unread = ""
	data, err := f.read()
	if err != nil {
		return Config{}, fmt.Errorf("%s: %w", f.path, err)
	}
	f.before, f.named = f.named, map[string]*filewatch.Watcher{}
	c, problems := parseConfig(data, namedFiles{f.readPolicy, f.readUpstreamKey})
	var errs []error
	for _, p := range problems {
		errs = append(errs, fmt.Errorf("%s: %v", f.path, p))
	}
	if len(errs) > 0 {
		return Config{LimitingOff: c.LimitingOff}, errors.Join(errs...)
	}
	f.loaded = true
	return c, nil
}

// read returns the contents of the configuration file, and notes its state for changed. It returns an error if the
// file cannot be read, or if it is empty after it was loaded with success before.
func (f *ConfigFile) read() ([]byte, error) {
	f.watch.BeginRead()
	data, err := textfile.Read(f.path, maxFileSize)
	if err != nil {
		f.watch.ReadFailed()
		if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
			err = pathErr.Err
		}
		f.unread = err.Error()
		return nil, err
	}
	if f.loaded && len(bytes.TrimSpace(data)) == 0 {
		// This happens when a file is written to a full disk. The defaults would open all routes to every tier.
		return nil, errors.New("is empty, and was not before: for the defaults restart without --config")
	}
	return data, nil
}

// beginRead must be called by Load just before it reads a file that the configuration names. A relative path starts at the
// folder of the configuration file. It adds the file to those that changed looks at, and returns the path to open and the
// file's watcher. If reading fails, the caller must call ReadFailed of the watcher.
func (f *ConfigFile) beginRead(path string) (string, *filewatch.Watcher) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(filepath.Dir(f.path), path)
	}
	f.named[path] = cmp.Or(f.before[path], filewatch.New(path))
	f.named[path].BeginRead()
	return path, f.named[path]
}

// readPolicy loads the policy file at the path name, and watches it from now on. A relative path starts at the folder of the
// configuration file. If the file cannot be read, as opposed to being invalid, readPolicy also sets f.unread. Only Load may
// call it.
func (f *ConfigFile) readPolicy(name string) (*policy.Policy, error) {
	path, watch := f.beginRead(name)
	p, err := policy.Load(path)
	if wrong := (*policy.Error)(nil); err != nil && !errors.As(err, &wrong) {
		watch.ReadFailed()
		f.unread = err.Error()
	}
	return p, err
}

// readUpstreamKey returns the upstream's key from the file at the path name, and watches the file from now on. A relative path
// starts at the folder of the configuration file. If the file cannot be read, it sets f.unread. The error lacks name, which
// may be the key by mistake. Only Load may call it.
func (f *ConfigFile) readUpstreamKey(name string) (string, error) {
	path, watch := f.beginRead(name)
	if abs, err := filepath.Abs(path); err == nil { // the error of a relative path names the working directory
		path = abs
	}
	data, err := textfile.Read(path, textfile.SmallFile)
	if err != nil {
		watch.ReadFailed()
		f.unread = err.Error()
		return "", fmt.Errorf("must be the path of a file with the key, from this file's folder: %w", errors.Unwrap(err))
	}
	return parseUpstreamKey(data)
}

// changed reports whether the configuration file, or one that it names, should be read again: the caller then calls Load. Call it
// every [filewatch.Interval], and never at the same time as Load.
func (f *ConfigFile) changed() bool {
	changed := f.watch.Changed()
	for _, watch := range f.named {
		changed = watch.Changed() || changed
	}
	return changed
}

// isPipe reports whether the configuration file is a pipe, which can be read only once.
func (f *ConfigFile) isPipe() bool { return f.watch.IsPipe() }
