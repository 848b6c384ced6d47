package fleet

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// EverSetAside returns the sorted names of the nodes that any node's view has had set aside. It
// reads the logs, because a process's metrics end with it.
func (f *Fleet) EverSetAside() ([]string, error) {
	var names []string
	for _, n := range f.Nodes {
		log, err := os.ReadFile(n.LogFile())
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a spare node may never have run
			return nil, err
		}
		for line := range bytes.Lines(log) {
			var view struct {
				Aside string `json:"set_aside"`
			}
			if json.Unmarshal(line, &view) == nil && view.Aside != "" {
				names = append(names, view.Aside)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// CheckNoneSetAside returns an error if a node other than those named in except was ever set aside.
func (f *Fleet) CheckNoneSetAside(except ...string) error {
	names, err := f.EverSetAside()
	names = slices.DeleteFunc(names, func(name string) bool { return slices.Contains(except, name) })
	if len(names) > 0 {
		return fmt.Errorf("set aside without being sick: %s", strings.Join(names, ", "))
	}
	return err
}
