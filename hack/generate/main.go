// Command generate derives deepcopy methods, deploy/crds, and the references of the API and its immutable fields in
// docs/reference from the types in api/, and the references of conditions, annotations and metrics from
// internal/names. Run it from the repository root:
//
//	go run ./hack/generate -controller-gen PATH -crd-ref-docs PATH
//
// Without -crd-ref-docs the API reference is not updated.
//
// adjust.go post-processes controller-gen's CRDs. Use it only for changes that no marker can
// express.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

func main() {
	controllerGen := flag.String("controller-gen", "controller-gen", "the controller-gen program")
	crdRefDocs := flag.String("crd-ref-docs", "", "the crd-ref-docs program")
	root := flag.String("root", ".", "the root of the repository")
	flag.Parse()
	ctx := context.Background()
	err := run(ctx, *controllerGen, *root)
	if err == nil {
		err = writeRules(*root)
	}
	if err == nil {
		err = writeNames(*root)
	}
	if err == nil && *crdRefDocs != "" {
		err = writeReference(ctx, *crdRefDocs, *root)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, controllerGen, root string) error {
	crds := filepath.Join(root, "deploy", "crds")
	for _, dir := range []string{crds, filepath.Join(root, "docs", "reference")} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("creating a directory: %w", err)
		}
	}
	fresh, err := os.MkdirTemp("", "crds")
	if err != nil {
		return fmt.Errorf("creating a working directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(fresh) }()

	// Rook's API has floats (ratios), hence allowDangerousTypes; PVC
	// templates carry metadata, hence generateEmbeddedObjectMeta.
	if err := tool(ctx, root, controllerGen,
		"object", "paths=./api/..."); err != nil {
		return err
	}
	if err := tool(ctx, root, controllerGen,
		"crd:allowDangerousTypes=true,generateEmbeddedObjectMeta=true,crdVersions=v1",
		"paths=./api/...", "output:crd:dir="+fresh); err != nil {
		return err
	}
	made, err := filepath.Glob(filepath.Join(fresh, "*.yaml"))
	if err != nil {
		return fmt.Errorf("listing the CRDs: %w", err)
	}
	if len(made) == 0 {
		return fmt.Errorf("controller-gen made no CRD from %s", filepath.Join(root, "api"))
	}
	keep := map[string]bool{}
	for _, file := range made {
		keep[filepath.Base(file)] = true
		if err := adjustFile(file, filepath.Join(crds, filepath.Base(file))); err != nil {
			return err
		}
	}
	return removeOthers(crds, keep)
}

// tool runs a program in the repository root and forwards its output.
func tool(ctx context.Context, root, name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = root
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("running %s %v: %w", name, args, err)
	}
	return nil
}

// removeOthers deletes CRDs of kinds that no longer exist.
func removeOthers(dir string, keep map[string]bool) error {
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	if err != nil {
		return fmt.Errorf("listing %s: %w", dir, err)
	}
	for _, file := range files {
		if keep[filepath.Base(file)] {
			continue
		}
		if err := os.Remove(file); err != nil {
			return fmt.Errorf("removing the CRD of a kind that is gone: %w", err)
		}
	}
	return nil
}
