// Command image packs a grove program for Linux into a container image, without a container engine:
//
//	image -version VERSION -arch ARCH -created SECONDS FOLDER ARCHIVE
//
// FOLDER has the files grove, LICENSE and THIRD-PARTY.txt, and optionally the directory validators.
//
// ARCHIVE is an OCI image layout as a tar file, with the manifest.json that `docker load` reads too. The same arguments
// give the same bytes.
package main

import (
	"archive/tar"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

func main() {
	version := flag.String("version", "", "`VERSION` of the program")
	arch := flag.String("arch", "", "processor as Go names it")
	seconds := flag.Int64("created", 0, "time of all files and of the image, in seconds since 1970")
	flag.Parse()
	if flag.NArg() != 2 || *version == "" || *arch == "" {
		flag.Usage()
		os.Exit(2)
	}
	created := time.Unix(*seconds, 0).UTC()
	if err := pack(flag.Arg(0), flag.Arg(1), *version, *arch, created); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func pack(stage, archive, version, arch string, created time.Time) error {
	work, err := os.MkdirTemp("", "grove-image-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()

	img, err := build(work, stage, version, arch, created)
	if err != nil {
		return err
	}
	folder := filepath.Join(work, "layout")
	path, err := layout.Write(folder, empty.Index)
	if err != nil {
		return err
	}
	name := "grove:" + version
	if err := path.AppendImage(img, layout.WithAnnotations(map[string]string{
		"io.containerd.image.name":          "docker.io/library/" + name,
		"org.opencontainers.image.ref.name": version,
	})); err != nil {
		return err
	}
	if err := addDockerManifest(folder, img, name); err != nil {
		return err
	}
	return writeTar(folder, archive, created)
}

// build makes the image of two layers: what Grove needs of an operating system, and the program with its licences.
func build(work, stage, version, arch string, created time.Time) (v1.Image, error) {
	system, err := systemFiles()
	if err != nil {
		return nil, err
	}
	program, err := programFiles(stage)
	if err != nil {
		return nil, err
	}
	img := mutate.MediaType(empty.Image, types.OCIManifestSchema1)
	img = mutate.ConfigMediaType(img, types.OCIConfigJSON)
	for i, files := range [][]file{system, program} {
		name := filepath.Join(work, fmt.Sprintf("layer%d.tar", i))
		if err := writeLayer(name, files, created); err != nil {
			return nil, err
		}
		layer, err := tarball.LayerFromFile(name, tarball.WithMediaType(types.OCILayer))
		if err != nil {
			return nil, err
		}
		if img, err = mutate.Append(img, mutate.Addendum{Layer: layer, MediaType: types.OCILayer,
			History: v1.History{Created: v1.Time{Time: created}, CreatedBy: ".ci/release"}}); err != nil {
			return nil, err
		}
	}
	config, err := img.ConfigFile()
	if err != nil {
		return nil, err
	}
	config = config.DeepCopy()
	config.OS, config.Architecture, config.Created = "linux", arch, v1.Time{Time: created}
	config.Config = runtimeConfig(version)
	return mutate.ConfigFile(img, config)
}

// addDockerManifest adds the file by which `docker load` finds the image, in versions that do not read OCI layouts.
func addDockerManifest(folder string, img v1.Image, name string) error {
	manifest, err := img.Manifest()
	if err != nil {
		return err
	}
	blob := func(d v1.Descriptor) string { return "blobs/" + d.Digest.Algorithm + "/" + d.Digest.Hex }
	entry := tarball.Descriptor{Config: blob(manifest.Config), RepoTags: []string{name}}
	for _, layer := range manifest.Layers {
		entry.Layers = append(entry.Layers, blob(layer))
	}
	text, err := json.Marshal(tarball.Manifest{entry})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(folder, "manifest.json"), text, 0o644)
}

// writeTar writes all files below folder, in the order of their names.
func writeTar(folder, archive string, created time.Time) (err error) {
	out, err := os.Create(archive)
	if err != nil {
		return err
	}
	defer func() {
		if e := out.Close(); err == nil {
			err = e
		}
	}()
	w := tar.NewWriter(out)
	err = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == folder {
			return err
		}
		name, err := filepath.Rel(folder, path)
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: 0o755, ModTime: created})
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		if err := w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: info.Size(), ModTime: created}); err != nil {
			return err
		}
		in, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = in.Close() }()
		_, err = io.Copy(w, in)
		return err
	})
	if err != nil {
		return err
	}
	return w.Close()
}
