package main

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// image is an unpacked container image. Its pods share the files, and cannot change them.
type image struct {
	root   string
	config v1.Config
}

// unpack writes the files of an archive below root.
func unpack(archive, root string) (*image, error) {
	packed, err := tarball.ImageFromPath(archive, nil)
	if err != nil {
		return nil, err
	}
	file, err := packed.ConfigFile()
	if err != nil {
		return nil, err
	}
	if err := extract(mutate.Extract(packed), root); err != nil {
		return nil, err
	}
	return &image{root, file.Config}, os.WriteFile(filepath.Join(root, "etc/hosts"), nil, 0o644)
}

// extract writes the files of an image.
func extract(image io.ReadCloser, folder string) error {
	defer func() { _ = image.Close() }()
	for r := tar.NewReader(image); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		path := filepath.Join(folder, filepath.Clean("/"+header.Name))
		if header.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o755)
		} else {
			err = writeFile(path, r)
		}
		if err == nil {
			err = os.Chown(path, header.Uid, header.Gid)
		}
		if err == nil {
			err = os.Chmod(path, header.FileInfo().Mode())
		}
		if err != nil {
			return err
		}
	}
}

func writeFile(path string, from io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, from)
	return errors.Join(err, out.Close())
}
