package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// write runs the program, with further arguments, and returns the path of the archive.
func write(t *testing.T, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	binary, authorities, out := filepath.Join(dir, "sluice"), filepath.Join(dir, "ca"), filepath.Join(dir, "out.tar")
	for file, text := range map[string]string{binary: "a program", authorities: "certificates"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := run(append([]string{"-binary", binary, "-authorities", authorities, "-o", out, "-created", "1766345000"}, args...)); err != nil {
		t.Fatal(err)
	}
	return out
}

// asDocker returns the image that manifest.json names, with the names that it gets.
func asDocker(t *testing.T, file string) (v1.Image, []string) {
	t.Helper()
	image, err := tarball.ImageFromPath(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	contents, err := tarball.LoadManifest(func() (io.ReadCloser, error) { return os.Open(file) })
	if err != nil {
		t.Fatal(err)
	}
	return image, contents[0].RepoTags
}

// asLayout returns the image that index.json names, with its entry there.
func asLayout(t *testing.T, file string) (v1.Image, v1.Descriptor) {
	t.Helper()
	dir := t.TempDir()
	for name, data := range unpack(t, file) {
		name = filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	index, err := layout.ImageIndexFromPath(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Index(index); err != nil {
		t.Error(err)
	}
	manifest, err := index.IndexManifest()
	if err != nil || len(manifest.Manifests) != 1 {
		t.Fatalf("index.json has %d images, %v", len(manifest.Manifests), err)
	}
	image, err := index.Image(manifest.Manifests[0].Digest)
	if err != nil {
		t.Fatal(err)
	}
	return image, manifest.Manifests[0]
}

func unpack(t *testing.T, file string) map[string][]byte {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	files := map[string][]byte{}
	for r := tar.NewReader(f); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err == nil {
			files[h.Name], err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestBothTablesOfContentsNameTheSameImage(t *testing.T) {
	file := write(t, "-arch", "arm64", "-name", "registry.example.com/limits/sluice:v1")
	docker, tags := asDocker(t, file)
	oci, entry := asLayout(t, file)
	one, err1 := docker.ConfigName()
	other, err2 := oci.ConfigName()
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	if one != other {
		t.Errorf("manifest.json leads to %s, index.json to %s", one, other)
	}
	const name = "registry.example.com/limits/sluice:v1"
	if len(tags) != 1 || tags[0] != name || entry.Annotations["io.containerd.image.name"] != name {
		t.Errorf("the image is named %v and %v, want %s", tags, entry.Annotations, name)
	}
	if entry.Platform.String() != "linux/arm64" {
		t.Errorf("the image is for %s", entry.Platform)
	}
}

func TestNamesAreCompletedAsDockerDoes(t *testing.T) {
	for name, want := range map[string]string{
		"sluice":              "docker.io/library/sluice:latest",
		"sluice:devel":        "docker.io/library/sluice:devel",
		"me/sluice:devel":     "docker.io/me/sluice:devel",
		"localhost:5000/a:v1": "localhost:5000/a:v1",
	} {
		if got, err := parseName(name); err != nil || got.String() != want {
			t.Errorf("%s is %v, %v, want %s", name, got, err, want)
		}
	}
	for _, wrong := range []string{"", "Sluice", "sluice@sha256:" + strings.Repeat("0", 64)} {
		if got, err := parseName(wrong); err == nil {
			t.Errorf("%q is taken as %s", wrong, got)
		}
	}
}

func TestTheSameArgumentsGiveTheSameBytes(t *testing.T) {
	one, err1 := os.ReadFile(write(t))
	other, err2 := os.ReadFile(write(t))
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(one, other) {
		t.Error("two archives of the same files differ")
	}
}

// The image is the one that Docker would build.
func TestTheImageIsThatOfTheDockerfile(t *testing.T) {
	want := readDockerfile(t)
	image, _ := asDocker(t, write(t))
	got, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want.config, got.Config); diff != "" {
		t.Errorf("configuration, Dockerfile - and make image +:\n%s", diff)
	}
	files := map[string]file{}
	content := mutate.Extract(image)
	defer content.Close()
	for r := tar.NewReader(content); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		files["/"+h.Name] = file{h.FileInfo().Mode().String(), h.Uid, h.Gid, h.Linkname}
	}
	if diff := cmp.Diff(want.files, files); diff != "" {
		t.Errorf("files, Dockerfile - and make image +:\n%s", diff)
	}
}

// Envoy Gateway runs /bin/ratelimit, operators run sluice in a pod, and docker run starts a node.
func TestEachWayToStartLeadsToTheOneProgram(t *testing.T) {
	image := readDockerfile(t)
	for _, name := range []string{"/bin/ratelimit", "/bin/sluice"} {
		if got := path.Join("/bin", image.files[name].Link); got != "/sluice" {
			t.Errorf("%s leads to %s, want a link to /sluice", name, got)
		}
	}
	if env := config().Env; !slices.Contains(strings.Split(env[0], ":"), "/bin") {
		t.Errorf("%v lacks /bin", env)
	}
	if got := slices.Concat(image.config.Entrypoint, image.config.Cmd); !slices.Equal(got, []string{"/sluice", "serve"}) {
		t.Errorf("the image starts %v", got)
	}
}
