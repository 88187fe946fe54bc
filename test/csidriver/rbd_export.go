package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/rbd"
	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	// exportCommand is the internal subcommand that serves one image as a file.
	exportCommand = "export"
	exportDir     = "/mnt"
	exportFile    = "image"
	exportReady   = "ready\n"
)

// exportRequest is passed on standard input to keep the key out of argv.
type exportRequest struct {
	VolumeID string
	Secret   map[string]string
}

// startExport opens a volume as a file. The channel closes when the export has
// exited, which it does after the last reference to the file is dropped.
//
// The export is a process with its own mount namespace. If it were killed while
// holding the last reference to the ext4 mount above it, the kernel would wait
// forever for it to flush that mount, and the lab could not be removed.
func startExport(ctx context.Context, r exportRequest) (*os.File, <-chan struct{}, error) {
	request, err := json.Marshal(r)
	if err != nil {
		return nil, nil, err
	}
	cmd := exec.Command("/proc/self/exe", exportCommand)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(request), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS} // also makes all mounts private
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, nil, err
	}
	kill := func() { _ = cmd.Process.Kill() }
	defer context.AfterFunc(ctx, kill)()
	line, _ := bufio.NewReader(out).ReadString('\n')
	if line != exportReady {
		return nil, nil, fmt.Errorf("exporting the image: %w: %s", cmd.Wait(), line)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the export logs its own errors
		close(exited)
	}()
	file, err := os.OpenFile(fmt.Sprintf("/proc/%d/root%s/%s", cmd.Process.Pid, exportDir, exportFile), os.O_RDWR, 0)
	if err != nil {
		kill()
	}
	return file, exited, err
}

// runExport prints exportReady, or the error for the pod's events.
func runExport() error {
	for _, dir := range []string{"/var/lib/kubelet/plugins", "/var/lib/kubelet/pods"} {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			return fmt.Errorf("releasing the mounts in %s: %w", dir, err)
		}
	}
	var r exportRequest
	if err := json.NewDecoder(os.Stdin).Decode(&r); err != nil {
		return err
	}
	err := withHandle(volumePrefix, r.VolumeID, r.Secret, func(c *cluster, h handle) error { return c.withImage(h, serveImage) })
	if err != nil {
		fmt.Println(err)
	}
	return err
}

func serveImage(image *rbd.Image) error {
	root, file := &fs.Inode{}, &imageFile{image: image, released: make(chan struct{})}
	_, err := fs.Mount(exportDir, root, &fs.Options{
		DirectMountStrict: true, AllowOther: true, DisableXAttrs: true,
		OnAdd: func(ctx context.Context) {
			root.AddChild(exportFile, root.NewPersistentInode(ctx, file, fs.StableAttr{}), false)
		},
	})
	if err != nil {
		return err
	}
	fmt.Print(exportReady)
	<-file.released
	return nil
}

// imageFile is a FUSE file backed by an RBD image. It is opened once.
type imageFile struct {
	fs.Inode
	image    *rbd.Image
	size     atomic.Uint64
	released chan struct{}
}

// Getattr falls back to the last known size if Ceph hangs. Listing loop devices
// calls it, and "make down" must work on a broken cluster.
func (f *imageFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	refreshed := make(chan error, 1)
	go func() {
		size, err := f.image.GetSize()
		if err == nil {
			f.size.Store(size)
		}
		refreshed <- err
	}()
	var err error
	select {
	case err = <-refreshed:
	case <-time.After(5 * time.Second):
	}
	out.Size = f.size.Load()
	return ioErrno(err)
}

func (f *imageFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return f, 0, 0 // without a handle, Release is not called
}

func (f *imageFile) Read(_ context.Context, _ fs.FileHandle, b []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	n, err := f.image.ReadAt(b, offset)
	return fuse.ReadResultData(b[:n]), ioErrno(ignore(err, io.EOF))
}

func (f *imageFile) Write(_ context.Context, _ fs.FileHandle, b []byte, offset int64) (uint32, syscall.Errno) {
	n, err := f.image.WriteAt(b, offset)
	return uint32(n), ioErrno(err)
}

func (f *imageFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	return ioErrno(f.image.Flush())
}

func (f *imageFile) Release(context.Context, fs.FileHandle) syscall.Errno {
	close(f.released)
	return 0
}

func ioErrno(err error) syscall.Errno {
	if err == nil {
		return 0
	}
	log.Printf("I/O error: %v", err)
	return syscall.EIO
}
