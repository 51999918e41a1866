package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// CheckMachine returns an error if this machine lacks a file, a program or an IP address that the settings name.
// It assumes that the paths in assumed exist, with everything below them.
func (c *Config) CheckMachine(assumed []string) error {
	return cmp.Or(c.checkFiles(assumed), c.checkDirectories(assumed), c.checkAuditLog(assumed), c.checkPrograms(assumed), c.checkHosts())
}

func (c *Config) checkFiles(assumed []string) error {
	for _, f := range c.inputFiles() {
		if !f.required || f.path == "" || isWithin(f.path, assumed) {
			continue
		}
		if _, err := os.Stat(f.path); err != nil {
			return fmt.Errorf("%s: %w", f.key, err)
		}
	}
	return nil
}

// checkAuditLog returns an error if this user cannot append to the audit log, or create it. Its directory must exist,
// unless the server creates it as the data directory.
func (c *Config) checkAuditLog(assumed []string) error {
	if c.Log.Audit == "" || isWithin(c.Log.Audit, assumed) {
		return nil
	}
	info, err := os.Stat(c.Log.Audit)
	if err != nil {
		dir := filepath.Dir(c.Log.Audit)
		if err := checkWritable(dir); err != nil && !(errors.Is(err, fs.ErrNotExist) && isWithin(c.DataDir, []string{dir})) {
			return fmt.Errorf("log.audit: cannot create %s: %w", c.Log.Audit, err)
		}
		return nil
	}
	if !info.Mode().IsRegular() && !info.IsDir() { // opening a pipe would wait for a reader
		return nil
	}
	file, err := os.OpenFile(c.Log.Audit, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return fmt.Errorf("log.audit: %w", err)
	}
	return file.Close()
}

func (c *Config) checkDirectories(assumed []string) error {
	if err := checkDirectory(c.DataDir, assumed); err != nil {
		return fmt.Errorf("data.dir: %w", err)
	}
	if !c.NATS.Embedded() || !c.NATS.JetStream || c.NATS.StoreDir == "" {
		return nil
	}
	if err := checkDirectory(c.NATS.StoreDir, assumed); err != nil {
		return fmt.Errorf("nats.store_dir: %w", err)
	}
	return nil
}

// checkDirectory returns an error if this user cannot write to a directory, or create it with its parents.
func checkDirectory(path string, assumed []string) error {
	if isWithin(path, assumed) {
		return nil
	}
	if _, err := os.Stat(path); err == nil {
		if err := checkWritable(path); err != nil {
			return fmt.Errorf("cannot write to %s: %w", path, err)
		}
		return nil
	}
	for dir := path; ; dir = filepath.Dir(dir) {
		err := checkWritable(dir)
		if err == nil {
			return nil
		}
		_, linkErr := os.Lstat(dir) // nil for a link that leads nowhere
		if !errors.Is(err, fs.ErrNotExist) || linkErr == nil || dir == filepath.Dir(dir) {
			return fmt.Errorf("cannot create %s: %w", path, err)
		}
	}
}

// checkWritable creates and removes a file in a directory. The error omits that file's name if the creation fails.
func checkWritable(dir string) error {
	probe, err := os.CreateTemp(dir, ".check")
	if err != nil {
		return errors.Unwrap(err)
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

func (c *Config) checkPrograms(assumed []string) error {
	if len(c.Keys.Command) > 0 {
		if err := findProgram(c.Keys.Command[0], assumed); err != nil {
			return fmt.Errorf("data.key_command: %w", err)
		}
	}
	for _, f := range c.Frontends {
		if err := findProgram(f.Command, assumed); err != nil {
			return fmt.Errorf("frontends: %s: %w", f.Name, err)
		}
	}
	return nil
}

func findProgram(command string, assumed []string) error {
	candidates := []string{command}
	if filepath.Base(command) == command {
		candidates = filepath.SplitList(os.Getenv("PATH"))
		for i, dir := range candidates {
			candidates[i] = filepath.Join(dir, command)
		}
	}
	if slices.ContainsFunc(candidates, func(path string) bool { return isWithin(path, assumed) }) {
		return nil
	}
	_, err := exec.LookPath(command)
	return err
}

// checkHosts opens a free port at each host, because a running server may have the port of the setting. In Kubernetes it
// omits a host name that begins with node.id: that is the member's pod, and the check runs in another pod.
func (c *Config) checkHosts() error {
	all := c.listeners()
	for i, l := range all {
		host, port, err := net.SplitHostPort(l.address)
		if label, _, _ := strings.Cut(host, "."); err != nil || label == c.NodeID && c.Kubernetes.Service != "" { // a listener that is off has no host
			continue
		}
		ip, err := tryListen(net.JoinHostPort(host, "0"))
		if err != nil {
			return fmt.Errorf("%s: %s is not an address of this machine: %w", l.key, host, err)
		}
		if number, _ := strconv.Atoi(port); number < 1024 {
			if _, err := tryListen(l.address); errors.Is(err, fs.ErrPermission) {
				return fmt.Errorf("%s: this user may not open port %s: choose a port from 1024", l.key, port)
			}
		}
		all[i].address = net.JoinHostPort(ip, port)
	}
	return portConflict(all)
}

// tryListen opens and closes a port, and returns its IP address.
func tryListen(address string) (ip string, err error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return "", err
	}
	return l.Addr().(*net.TCPAddr).IP.String(), l.Close()
}

// isWithin reports whether a path is one of the roots, or below a root.
func isWithin(path string, roots []string) bool {
	path, _ = filepath.Abs(path) // without a working directory, a relative path matches no root
	return slices.ContainsFunc(roots, func(root string) bool {
		root, _ = filepath.Abs(root)
		below, err := filepath.Rel(root, path)
		return err == nil && filepath.IsLocal(below)
	})
}
