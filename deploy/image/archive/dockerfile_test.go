package main

import (
	"encoding/json"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// A file is what an image says of one beside its content.
type file struct {
	Mode     string
	UID, GID int
	Link     string // what a symbolic link points to
}

// built is what Docker makes of a Dockerfile.
type built struct {
	config v1.Config
	files  map[string]file
	links  [][]string // of the build's stage: the command, the target and the path
}

// readDockerfile reads the last stage of the Dockerfile. It knows the instructions that are there, and fails for others.
func readDockerfile(t *testing.T) built {
	t.Helper()
	text, err := os.ReadFile("../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	build, stage, ok := strings.Cut(string(text), "\nFROM scratch\n")
	if !ok {
		t.Fatal("the last stage of the Dockerfile is not FROM scratch")
	}
	// What Docker gives an image from scratch.
	b := built{files: map[string]file{}, config: v1.Config{
		Env: []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}, WorkingDir: "/",
	}}
	b.links = regexp.MustCompile(`ln -s (\S+) (\S+)`).FindAllStringSubmatch(build, -1)
	for line := range strings.Lines(stage) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		instruction, rest, _ := strings.Cut(line, " ")
		b.read(t, instruction, rest)
	}
	return b
}

func (b *built) read(t *testing.T, instruction, rest string) {
	t.Helper()
	words := strings.Fields(rest)
	switch {
	case instruction == "COPY" && len(words) == 3 && words[0] == "--from=build" && strings.HasSuffix(words[1], "/"):
		b.copyLinks(words[1], words[2])
	case instruction == "COPY" && len(words) == 3 && words[0] == "--from=build":
		b.copy(words[1], words[2])
	case instruction == "COPY" && len(words) == 4 && words[1] == "--chown=65532:65532" && words[2] == "/empty/":
		b.files[path.Clean(words[3])] = file{Mode: "drwxr-xr-x", UID: 65532, GID: 65532}
	case instruction == "USER":
		b.config.User = rest
	case instruction == "EXPOSE":
		b.config.ExposedPorts = map[string]struct{}{}
		for _, port := range words {
			if !strings.Contains(port, "/") {
				port += "/tcp"
			}
			b.config.ExposedPorts[port] = struct{}{}
		}
	case instruction == "ENTRYPOINT" && json.Unmarshal([]byte(rest), &b.config.Entrypoint) == nil:
	case instruction == "CMD" && json.Unmarshal([]byte(rest), &b.config.Cmd) == nil:
	default:
		t.Fatalf("add %q of the Dockerfile to this test, and to what make image writes", instruction+" "+rest)
	}
}

// copy notes a file of the build's stage, where only the binary can be run, and the folders that it needs.
func (b *built) copy(from, to string) {
	mode := "-rw-r--r--"
	if from == "/sluice" {
		mode = "-rwxr-xr-x"
	}
	b.files[to] = file{Mode: mode}
	for dir := path.Dir(to); dir != "/"; dir = path.Dir(dir) {
		b.files[dir] = file{Mode: "drwxr-xr-x"}
	}
}

// copyLinks notes a folder of the build's stage, which has only links.
func (b *built) copyLinks(from, to string) {
	for dir := path.Clean(to); dir != "/"; dir = path.Dir(dir) {
		b.files[dir] = file{Mode: "drwxr-xr-x"}
	}
	for _, link := range b.links {
		if name, ok := strings.CutPrefix(link[2], from); ok {
			b.files[path.Join(to, name)] = file{Mode: "Lrwxrwxrwx", Link: link[1]}
		}
	}
}
