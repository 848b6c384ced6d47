// Package disk provides a FUSE file system whose writes can be made to hang.
//
// Unlike a frozen block device, it needs no root, and it releases the blocked processes when this
// program is killed.
package disk

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// A Disk is a mounted file system.
type Disk struct {
	server *fuse.Server
	gate   *gate
}

// Mount creates the directory dir and mounts a Disk on it. The files are stored in dir + ".files".
// Call it in a private mount namespace, so that the mount can't outlive the program.
func Mount(dir string) (*Disk, error) {
	files := dir + ".files"
	if err := errors.Join(os.Mkdir(dir, 0o700), os.Mkdir(files, 0o700)); err != nil {
		return nil, err
	}
	root, err := fs.NewLoopbackRoot(files)
	if err != nil {
		return nil, err
	}
	g := &gate{RawFileSystem: fs.NewNodeFS(root, &fs.Options{})}
	server, err := fuse.NewServer(g, dir, &fuse.MountOptions{
		DirectMountStrict:    true,
		DisabledCapabilities: fuse.CAP_PASSTHROUGH, // the kernel would write without asking the gate
	})
	if err != nil {
		return nil, fmt.Errorf("mounting a FUSE file system: %w", err)
	}
	go server.Serve()
	if err := server.WaitMount(); err != nil {
		return nil, errors.Join(err, server.Unmount())
	}
	return &Disk{server: server, gate: g}, nil
}

// Available returns an error if this process can't mount a Disk.
func Available() error {
	parent, err := os.MkdirTemp("", "sluice-disk-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(parent)
	d, err := Mount(parent + "/trial")
	if err != nil {
		return err
	}
	return d.Unmount()
}

// Hang blocks every write and fsync until during has returned, and returns its error.
func (d *Disk) Hang(during func() error) error {
	d.gate.closed.Lock()
	defer d.gate.closed.Unlock()
	return during()
}

// Unmount fails while a process has a file open.
func (d *Disk) Unmount() error { return d.server.Unmount() }

// A gate passes requests to a file system, but holds writes and fsyncs back while it is closed.
type gate struct {
	fuse.RawFileSystem
	closed sync.RWMutex
}

func (g *gate) Write(cancel <-chan struct{}, in *fuse.WriteIn, data []byte) (uint32, fuse.Status) {
	g.closed.RLock()
	defer g.closed.RUnlock()
	return g.RawFileSystem.Write(cancel, in, data)
}

func (g *gate) Fsync(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	g.closed.RLock()
	defer g.closed.RUnlock()
	return g.RawFileSystem.Fsync(cancel, in)
}
