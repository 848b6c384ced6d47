package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

const (
	authoritiesPath = "/etc/ssl/certs/ca-certificates.crt"
	user            = 65532 // also the group
)

// config is what the Dockerfile says of the image, and what Docker adds for an image from scratch: Env and WorkingDir.
func config() v1.Config {
	return v1.Config{
		User: fmt.Sprintf("%d:%[1]d", user),
		ExposedPorts: map[string]struct{}{
			"7070/tcp": {}, "7071/tcp": {}, "7080/tcp": {}, "7090/tcp": {}, "7946/tcp": {}, "7946/udp": {},
		},
		Env:        []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"},
		Entrypoint: []string{"/sluice"},
		Cmd:        []string{"serve"},
		WorkingDir: "/",
	}
}

// makeImage returns the image for a processor.
func makeImage(arch string, created time.Time, binary, authorities []byte) (v1.Image, error) {
	files, err := packFiles(created, binary, authorities)
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(files)), nil
	}, tarball.WithMediaType(types.OCILayer))
	if err != nil {
		return nil, err
	}
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{
		Architecture: arch, OS: "linux", Created: v1.Time{Time: created}, Config: config(), RootFS: v1.RootFS{Type: "layers"},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(image, mutate.Addendum{
		Layer: layer, History: v1.History{Created: v1.Time{Time: created}, CreatedBy: "make image"},
	})
}

// packFiles returns the layer's files as a tar.
func packFiles(modified time.Time, binary, authorities []byte) ([]byte, error) {
	var packed bytes.Buffer
	w := tar.NewWriter(&packed)
	for _, f := range []struct {
		name  string
		mode  int64
		owner int
		data  []byte
	}{
		{"bin/", 0o755, 0, nil},
		{"etc/", 0o755, 0, nil},
		{"etc/ssl/", 0o755, 0, nil},
		{"etc/ssl/certs/", 0o755, 0, nil},
		{authoritiesPath[1:], 0o644, 0, authorities},
		{"sluice", 0o755, 0, binary},
		{"var/", 0o755, 0, nil},
		{"var/lib/", 0o755, 0, nil},
		{"var/lib/sluice/", 0o755, user, nil}, // Docker gives a new volume the owner of this directory
	} {
		kind := byte(tar.TypeReg)
		if strings.HasSuffix(f.name, "/") {
			kind = tar.TypeDir
		}
		header := &tar.Header{Typeflag: kind, Name: f.name, Mode: f.mode, Uid: f.owner, Gid: f.owner, Size: int64(len(f.data)), ModTime: modified}
		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	// Envoy Gateway runs /bin/ratelimit, and kubectl exec looks for sluice in PATH.
	for _, name := range []string{"bin/ratelimit", "bin/sluice"} {
		if err := w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: "../sluice", Mode: 0o777, ModTime: modified}); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return packed.Bytes(), nil
}
