package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"
	"time"
)

// userModule is the name of the module into which the examples are copied. Like a user's module, it
// can't import Sluice's internal packages.
const userModule = "example.com/user"

// routersModule requires Sluice and the web frameworks of the docs, as a user's module would.
const routersModule = "client/httplimit/internal/routers"

// harness has the files of the userModule that don't come from the release. They are templates.
//
//go:embed testdata/user
var harness embed.FS

// exampleBreaks compiles and runs the Go examples of the release's user docs with today's packages and
// today's node. If they fail, it returns the output of go test.
func exampleBreaks(ctx context.Context, released, today *tree) (breaks []string, err error) {
	dir, err := os.MkdirTemp("", "examples")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if err := writeUserModule(ctx, dir, released, today); err != nil {
		return nil, err
	}
	binary, err := today.binary()
	if err != nil {
		return nil, err
	}
	policy, err := harness.ReadFile("testdata/user/policy.yaml")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Minute) // a cold cache has to compile the web frameworks
	defer cancel()
	n, stop, err := startNode(ctx, binary, dir, string(policy))
	if err != nil {
		return nil, err
	}
	defer stop()
	test := exec.CommandContext(ctx, "go", "test", "-mod=mod", "-trimpath", "-vet=off", "-count=1", "./...")
	test.Dir, test.Env = dir, append(os.Environ(), "NODE_ADDRESS="+n.GRPC)
	out, err := test.CombinedOutput()
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		return []string{"the Go examples of the release's docs fail:\n" + string(out)}, nil
	}
	return nil, err
}

// writeUserModule writes a module with the release's examples into dir. It imports today's Sluice.
func writeUserModule(ctx context.Context, dir string, released, today *tree) error {
	pages, err := userDocs(released.dir)
	if err != nil {
		return err
	}
	files := make(fileSet)
	if err := errors.Join(files.addExamples(released.dir, pages), files.addHarness(released.dir, pages), files.addModuleFiles(today.dir)); err != nil {
		return err
	}
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
			return err
		}
	}
	sources, err := filepath.Abs(today.dir)
	if err != nil {
		return err
	}
	_, err = output(ctx, dir, "go", "mod", "edit", "-module", userModule, "-replace", module+"="+sources)
	return err
}

// A fileSet has the text of each file of the userModule, by its path.
type fileSet map[string]string

// add appends the file source of the folder dir to the file name.
func (s fileSet) add(name, dir, source string) error {
	text, err := os.ReadFile(filepath.Join(dir, source))
	s[name] += string(text)
	return err
}

func (s fileSet) addModuleFiles(today string) error {
	return errors.Join(
		s.add("go.mod", today, routersModule+"/go.mod"),
		s.add("go.sum", today, routersModule+"/go.sum"),
		s.add("go.sum", today, "go.sum"),
	)
}

// addExamples adds the Go files that the pages link to. A program comes with its tests, and a link to
// a package comment stands for the package's examples.
func (s fileSet) addExamples(released string, pages map[string]string) (err error) {
	for _, file := range linkedGoFiles(pages) {
		switch folder := path.Dir(file); path.Base(file) {
		case "doc.go":
			file = folder + "/example_test.go"
		case "main.go":
			err = errors.Join(err, s.add(folder+"/main_test.go", released, folder+"/main_test.go"))
		}
		err = errors.Join(err, s.add(file, released, file))
	}
	// The client's own examples need an internal fake to run, so they are only compiled, with a stub.
	const examples = "client/example.go"
	err = errors.Join(err, s.add(examples, released, "client/example_test.go"))
	s[examples] = strings.Replace(s[examples], module+"/client/internal/fakelimiter", userModule+"/fakelimiter", 1)
	return err
}

var (
	goBlock  = regexp.MustCompile("(?ms)^ *```go\n(.*?)^ *```")
	docBlock = regexp.MustCompile(`(?m)((?:^//\t.*\n(?://\n)?)+)`) // indented lines of a doc comment
)

// forTests keeps the snippets away from the ports that they name, and gives a busy machine time to
// respond. The harness defines address and serve.
var forTests = strings.NewReplacer(
	`client.New("127.0.0.1:7070")`, "client.New(address, client.WithTimeout(time.Minute))",
	`http.ListenAndServe("127.0.0.1:8080", `, "serve(",
)

// addHarness adds the harness, with the release's snippets filled in. In its templates,
// {{snippet "PAGE" N}} is a page's Nth block of Go, and {{comment "FILE"}} is the first block of code in
// a Go file's comments. It fails if the harness leaves out a block of a page.
func (s fileSet) addHarness(released string, pages map[string]string) error {
	blocks := make(map[string]string)
	for page, text := range pages {
		for i, block := range submatches(goBlock, text) {
			blocks[fmt.Sprintf("%q %d", page, i+1)] = forTests.Replace(block)
		}
	}
	functions := template.FuncMap{
		"snippet": func(page string, n int) (string, error) {
			name := fmt.Sprintf("%q %d", page, n)
			block, ok := blocks[name]
			if !ok {
				return "", errors.New("the release's docs have no such block, or it is used twice")
			}
			delete(blocks, name)
			return block, nil
		},
		"comment": func(file string) (string, error) {
			text, err := os.ReadFile(filepath.Join(released, file))
			return strings.ReplaceAll("\n"+docBlock.FindString(string(text)), "\n//", "\n"), err
		},
	}
	err := fs.WalkDir(harness, "testdata/user", func(file string, _ fs.DirEntry, err error) error {
		name, isTemplate := strings.CutSuffix(strings.TrimPrefix(file, "testdata/user/"), ".tmpl")
		if err != nil || !isTemplate {
			return err
		}
		t, err := template.New(path.Base(file)).Funcs(functions).ParseFS(harness, file)
		if err != nil {
			return err
		}
		var text strings.Builder
		err = t.Execute(&text, nil)
		s[name] = text.String()
		return err
	})
	if err == nil && len(blocks) > 0 {
		return fmt.Errorf("add tests of these snippets to compatible/testdata/user: %s", strings.Join(slices.Sorted(maps.Keys(blocks)), ", "))
	}
	return err
}
