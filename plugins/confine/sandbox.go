//go:build linux && (amd64 || arm64)

package confine

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// systemFiles are the files that a program reads again and again, and that the system replaces while it runs.
var systemFiles = []string{"/etc/resolv.conf", "/etc/hosts"}

// Sandbox has the rules of one process. They cannot change while the process runs.
type Sandbox struct {
	granted map[fileID]bool // nil for a process without rules
	denied  []string        // the wanted paths that the process could not read when it started
	tempDir string
	isOpen  func(port int) bool // false also if the kernel cannot close a port, because a restart would not help
}

// Start changes cmd so that it runs within limits, calls start, and restores cmd. start must start the command. Start
// returns when the program runs. After an error the caller must still wait for the process, if there is any.
//
// tempDir is the process's own directory. Its name ends with digits, and the process cannot use the directories beside it
// whose names differ only in those digits.
func Start(cmd *exec.Cmd, tempDir string, limits Limits, start func() error) (*Sandbox, error) {
	abi, _ := landlockABI() // Check reports the error
	if abi < abiRename {
		return new(Sandbox), start()
	}
	rules, err := newRuleset(abi, limits.Ports)
	if err != nil {
		return nil, fmt.Errorf("confine the process: %w", err)
	}
	defer rules.file.Close()
	if err := rules.allowFiles(cmd.Path, tempDir, limits); err != nil {
		return nil, fmt.Errorf("confine the process: %w", err)
	}
	sandbox := &Sandbox{granted: rules.granted, tempDir: tempDir}
	sandbox.isOpen = func(port int) bool { return abi >= abiPorts && !slices.Contains(limits.Ports, port) }
	sandbox.denied = sandbox.unreadable(rules.layout, limits)
	return sandbox, launch(cmd, rules.file, start)
}

// allowFiles adds the rules for all files.
func (r *ruleset) allowFiles(program, tempDir string, limits Limits) error {
	r.layout = newLayout(limits, tempDir)
	r.tempName = withoutNumber(filepath.Base(tempDir))
	r.layout.follow(program, 0, 0)
	if err := r.allowAround(unix.AT_FDCWD, "/", allRights); err != nil {
		return err
	}
	if err := r.allowPath(program, unix.S_IFREG, readRights); err != nil { // it may be deleted, or in a private directory
		return err
	}
	return r.allowPath(tempDir, unix.S_IFDIR, allRights)
}

// Outdated returns why the process needs new rules, or nil. It needs them if it can use a path or a port that has become
// private, or if a wanted file was created or replaced beside a private path.
func (s *Sandbox) Outdated(limits Limits) error {
	if s.granted == nil {
		return nil
	}
	if i := slices.IndexFunc(limits.Ports, s.isOpen); i >= 0 {
		return fmt.Errorf("port %d now belongs to the member", limits.Ports[i])
	}
	now := newLayout(limits, s.tempDir)
	for id, path := range now.causes {
		if s.granted[id] {
			return fmt.Errorf("%s now belongs to the member", path)
		}
	}
	for _, path := range s.unreadable(now, limits) {
		if !slices.Contains(s.denied, path) {
			return fmt.Errorf("%s is a new file", path)
		}
	}
	return nil
}

// unreadable returns the wanted paths that the process cannot read, although they are not private.
func (s *Sandbox) unreadable(now *layout, limits Limits) (paths []string) {
	for _, path := range slices.Concat(limits.Wanted, systemFiles) {
		if resolved := now.follow(path, 0, 0); resolved != "" && !s.decides(now, resolved) {
			paths = append(paths, path)
		}
	}
	return paths
}

// decides reports whether a path lies at or below a file that the rules allow, or that new rules would not allow either.
func (s *Sandbox) decides(now *layout, path string) bool {
	for at := path; ; at = filepath.Dir(at) {
		info, err := os.Lstat(at)
		if err != nil {
			return true
		}
		marks := now.marks[idOf(info)]
		if s.granted[idOf(info)] || marks&private != 0 || at == path && marks&abovePrivate != 0 {
			return true
		}
		if at == "/" {
			return false
		}
	}
}
