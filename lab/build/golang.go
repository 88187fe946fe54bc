package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/castellan-storage/castellan/lab/command"
	"github.com/castellan-storage/castellan/lab/image"
)

// ImageGo replaces docker.io/library/golang as a base of deploy/Dockerfile: Debian 12 with gcc and the host's Go.
const ImageGo = "localhost/golang:lab"

func goImagePart() *part {
	return &part{
		name: partGoImage, title: "image: Go on Debian 12", lane: packages,
		recipe: []string{"go image 1", ImageGo, runtime.Version()}, space: 1000 << 20,
		host: []string{"mmdebstrap", "debian-archive-keyring"},
		make: makeGoImage,
	}
}

func makeGoImage(ctx context.Context, j *job) error {
	goRoot, err := command.Output(ctx, command.Cmd{Args: []string{"go", "env", "GOROOT"}, Log: j.log})
	if err != nil {
		return fmt.Errorf("locating Go: %w", err)
	}
	if goRoot, err = filepath.EvalSymlinks(strings.TrimSpace(goRoot)); err != nil {
		return err
	}
	root := filepath.Join(j.dir, "root")
	args := mmdebstrap("root", "apt", "ca-certificates", "gcc", "libc6-dev")
	if err := command.Run(ctx, command.Cmd{Args: append(args, "bookworm", root), Env: []string{systemPath}, Log: j.log, Contained: true}); err != nil {
		return fmt.Errorf("installing Debian 12: %w", err)
	}
	if err := cleanRoot(root); err != nil {
		return err
	}
	l, err := image.CreateLayout(j.dir)
	if err != nil {
		return err
	}
	config := image.Config{Env: []string{imagePath + ":/usr/local/go/bin", "GOPATH=/go", "GOTOOLCHAIN=local"}}
	if _, err := l.AddImage(ImageGo, config, []image.Add{{Source: root, Destination: "/", Keep: true}, {Source: goRoot, Destination: "/usr/local/go"}}); err != nil {
		return err
	}
	return os.RemoveAll(root)
}
