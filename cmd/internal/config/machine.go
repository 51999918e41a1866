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
	return cmp.Or(c.checkFiles(assumed), c.checkDataDir(assumed), c.checkAuditLog(assumed), c.checkPrograms(assumed), c.checkHosts())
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

// checkAuditLog returns an error if this user cannot append to the audit log, or create it. Its directory must exist.
func (c *Config) checkAuditLog(assumed []string) error {
	if c.Log.Audit == "" || isWithin(c.Log.Audit, assumed) {
		return nil
	}
	info, err := os.Stat(c.Log.Audit)
	if err != nil {
		if err := checkWritable(filepath.Dir(c.Log.Audit)); err != nil {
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

// checkDataDir returns an error if this user cannot write to the data directory, or create it with its parents.
func (c *Config) checkDataDir(assumed []string) error {
	if isWithin(c.DataDir, assumed) {
		return nil
	}
	if _, err := os.Stat(c.DataDir); err == nil {
		if err := checkWritable(c.DataDir); err != nil {
			return fmt.Errorf("data.dir: cannot write to %s: %w", c.DataDir, err)
		}
		return nil
	}
	for dir := c.DataDir; ; dir = filepath.Dir(dir) {
		err := checkWritable(dir)
		if err == nil {
			return nil
		}
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return fmt.Errorf("data.dir: cannot create %s: %w", c.DataDir, err)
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

// checkHosts opens a free port at each host, because a running server may have the port of the setting. It omits a host name
// that begins with node.id: in Kubernetes, that is the member's pod, and the check runs in another pod.
func (c *Config) checkHosts() error {
	for _, l := range c.listeners() {
		host, port, err := net.SplitHostPort(l.address)
		if label, _, _ := strings.Cut(host, "."); err != nil || label == c.NodeID { // a listener that is off has no host
			continue
		}
		if err := tryListen(net.JoinHostPort(host, "0")); err != nil {
			return fmt.Errorf("%s: %s is not an address of this machine: %w", l.key, host, err)
		}
		if number, _ := strconv.Atoi(port); number < 1024 && errors.Is(tryListen(l.address), fs.ErrPermission) {
			return fmt.Errorf("%s: this user may not open port %s: choose a port from 1024", l.key, port)
		}
	}
	return nil
}

func tryListen(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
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
