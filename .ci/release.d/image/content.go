package main

import (
	"archive/tar"
	"bytes"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// settings are those that users replace by a file of their own.
const settings = `# The loopback interface of a container cannot be reached from outside. The container engine decides which ports it publishes.
listen:
  zookeeper: 0.0.0.0:2181
  admin: 0.0.0.0:9180
`

const authoritiesNotice = `/etc/ssl/certs/ca-certificates.crt has the authorities of Mozilla's NSS, which is under the Mozilla Public License 2.0:
https://mozilla.org/MPL/2.0/. Its source is the Go module golang.org/x/crypto/x509roots/fallback.
`

// userID is the user and the group that the server runs as. Kubernetes accepts only a number as proof that this is not root.
const userID = 65532

const dataDir = "/var/lib/grove"

// runtimeConfig says how a container engine runs the image. GROVE_DATA__DIR overrides data.dir in the file. The socket
// for the health check is in /dev/shm, which is writable even if the root file system is not.
func runtimeConfig(version string) v1.Config {
	return v1.Config{
		Entrypoint:   []string{"/usr/bin/grove"},
		Cmd:          []string{"serve", "--config", "/etc/grove/koanf.yaml"},
		User:         "65532:65532",
		WorkingDir:   "/",
		Env:          []string{"PATH=/usr/bin", "GROVE_DATA__DIR=" + dataDir, "DEFAULT_GROVE_CONFIG=/etc/grove/koanf.yaml", "READY_GROVE_SOCKET=/dev/shm/grove-ready"},
		ExposedPorts: map[string]struct{}{"2181/tcp": {}, "9180/tcp": {}},
		Volumes:      map[string]struct{}{dataDir: {}},
		StopSignal:   "SIGTERM",
		Healthcheck: &v1.HealthConfig{
			Test:     []string{"CMD", "/usr/bin/grove", "ready", "--local"},
			Interval: 10 * time.Second,
			Timeout:  5 * time.Second,
			Retries:  3,
		},
		Labels: map[string]string{
			"org.opencontainers.image.title":    "Grove",
			"org.opencontainers.image.version":  version,
			"org.opencontainers.image.licenses": "Apache-2.0",
		},
	}
}

// file is a file of a layer; a name that ends with a slash is a folder.
type file struct {
	name  string
	mode  int64
	owner int
	data  []byte
}

// systemFiles is what Grove needs beside itself: a user, a folder for sockets, and the authorities that sign the certificates
// of public servers.
func systemFiles() ([]file, error) {
	var authorities bytes.Buffer
	for root := range bundle.Roots() {
		if err := pem.Encode(&authorities, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
			return nil, err
		}
	}
	return []file{
		{name: "etc/", mode: 0o755},
		{name: "etc/grove/", mode: 0o755},
		{name: "etc/grove/koanf.yaml", mode: 0o644, data: []byte(settings)},
		{name: "etc/passwd", mode: 0o644, data: []byte("root:x:0:0:root:/:/sbin/nologin\ngrove:x:65532:65532:Grove:" + dataDir + ":/sbin/nologin\n")},
		{name: "etc/group", mode: 0o644, data: []byte("root:x:0:\ngrove:x:65532:\n")},
		{name: "etc/ssl/", mode: 0o755},
		{name: "etc/ssl/certs/", mode: 0o755},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: authorities.Bytes()},
		{name: "tmp/", mode: 0o1777},
		{name: "usr/", mode: 0o755},
		{name: "usr/bin/", mode: 0o755},
		{name: "usr/share/", mode: 0o755},
		{name: "usr/share/licenses/", mode: 0o755},
		{name: "usr/share/licenses/ca-certificates/", mode: 0o755},
		{name: "usr/share/licenses/ca-certificates/NOTICE", mode: 0o644, data: []byte(authoritiesNotice)},
		{name: "usr/share/licenses/grove/", mode: 0o755},
		{name: "var/", mode: 0o755},
		{name: "var/tmp/", mode: 0o1777},
		{name: "var/lib/", mode: 0o755},
		{name: dataDir[1:] + "/", mode: 0o700, owner: userID},
	}, nil
}

// programFiles reads the program, its licences and the validator modules from a folder.
func programFiles(folder string) (files []file, err error) {
	files = []file{
		{name: "usr/bin/grove", mode: 0o755},
		{name: "usr/share/licenses/grove/LICENSE", mode: 0o644},
		{name: "usr/share/licenses/grove/THIRD-PARTY.txt", mode: 0o644},
	}
	for i, f := range files {
		if files[i].data, err = os.ReadFile(filepath.Join(folder, path.Base(f.name))); err != nil {
			return nil, err
		}
	}
	modules, err := moduleFiles(filepath.Join(folder, "validators"))
	return append(files, modules...), err
}

// moduleFiles reads the validator modules and their licences, if the directory exists. The packages use the same paths.
func moduleFiles(dir string) ([]file, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	const target = "usr/share/grove/validators/"
	files := []file{{name: "usr/share/grove/", mode: 0o755}, {name: target, mode: 0o755}}
	for _, entry := range entries {
		data, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: target + entry.Name(), mode: 0o644, data: data})
	}
	return files, nil
}

func writeLayer(name string, files []file, created time.Time) error {
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	for _, f := range files {
		header := &tar.Header{Typeflag: tar.TypeReg, Name: f.name, Mode: f.mode, Size: int64(len(f.data)), Uid: f.owner, Gid: f.owner, ModTime: created}
		if f.name[len(f.name)-1] == '/' {
			header.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		if _, err := w.Write(f.data); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(name, layer.Bytes(), 0o600)
}
