package plugin

import (
	"bytes"
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
)

// CheckFile returns an error unless the program exists, can be executed, and has the configured checksum.
func (c *Client) CheckFile() error {
	path, err := exec.LookPath(c.command.Path)
	if err != nil {
		return withFileRemedy(c.command.Path, err)
	}
	return checkPin(path, c.command.SHA256)
}

// withFileRemedy adds what helps to the error for a program that cannot be executed.
func withFileRemedy(path string, err error) error {
	missing := errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && strings.Contains(path, " "):
		return fmt.Errorf("%w; give command only the program's absolute path, and put its arguments into args", err)
	case missing, errors.Is(err, exec.ErrDot):
		return fmt.Errorf("%w; give command the program's absolute path on this member", err)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.ENOEXEC):
		return fmt.Errorf("%w; command must be an executable program for this machine, or an interpreter with the script in args", err)
	}
	return err
}

// CheckSettings starts the program, gives it its settings and stops it again. The frontend does not serve, so another
// process of it may run meanwhile. The error says why the program did not start, or why it refused the settings.
func (c *Client) CheckSettings(ctx context.Context) error {
	launched, err := c.try(ctx, c.command)
	held := c.atHandshake.Load()
	if launched {
		held = c.atConfigure.Load()
	}
	if err != nil && !errors.Is(err, errNoStart) && (held.mayConflict() || c.runningBuildFails(ctx, launched)) {
		return conflictError{err}
	}
	return c.withSandboxRemedy(err)
}

// try starts, configures and stops a process. launched reports whether the process has completed the handshake.
func (c *Client) try(ctx context.Context, command Command) (launched bool, err error) {
	command.Socket = nil // this process must not accept connections
	running, err := launch(ctx, command, c.log)
	if err != nil {
		return false, err
	}
	return true, running.stopAfter(c.configure(ctx, running.rpc, c.settings.get()))
}

// interpreter matches the names of common executables that run another program, which may have changed.
var interpreter = regexp.MustCompile(
	`^((ba|da|a|k|z)?sh|busybox|python|pypy|uvx?|node(js)?|deno|bun|ruby|perl|php|lua|java|dotnet|go|timeout|docker|podman)[0-9.]*$`)

// runningBuildFails reports, after a failed trial, whether a second process of the running executable fails at the same
// step. The cause is then outside the program, such as a PID file. It reports false for a script, whose old text is gone.
func (c *Client) runningBuildFails(ctx context.Context, launched bool) bool {
	command, started := c.command, c.started.Load()
	command.Path = fmt.Sprintf("/proc/%d/exe", c.Usage().PID)
	info, err := os.Stat(command.Path)
	if err != nil || started == nil || !os.SameFile(started.info, info) || interpreter.MatchString(filepath.Base(c.command.Path)) {
		return false
	}
	if started.isAt(c.command.Path) { // the trial has run this executable
		return true
	}
	launchedToo, err := c.try(ctx, command)
	return err != nil && launchedToo == launched
}

// conflictError is a failure of CheckSettings that the client's running process may have caused.
type conflictError struct{ error }

func (e conflictError) Unwrap() error { return e.error }

// Inconclusive tells the supervisor that the program may work after the running process has stopped.
func (conflictError) Inconclusive() {}

// architectures has Go's names for the machines of ELF files.
var architectures = map[elf.Machine]string{
	elf.EM_X86_64: "amd64", elf.EM_386: "386", elf.EM_AARCH64: "arm64", elf.EM_ARM: "arm", elf.EM_RISCV: "riscv64", elf.EM_S390: "s390x",
}

// whyNotExecutable explains why a file that exists has failed to start, or returns "". The kernel reports a missing
// loader or interpreter as if the file itself were missing.
func whyNotExecutable(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	if program, err := elf.NewFile(file); err == nil {
		return binaryProblem(program)
	}
	switch head := firstBytes(file); {
	case strings.HasPrefix(head, "#!"):
		line, _, _ := strings.Cut(head[2:], "\n")
		return scriptProblem(line)
	case strings.HasPrefix(head, "\xcf\xfa\xed\xfe") && runtime.GOOS != "darwin":
		return builtFor("macOS")
	case strings.HasPrefix(head, "MZ") && runtime.GOOS != "windows":
		return builtFor("Windows")
	}
	return ""
}

func scriptProblem(line string) string {
	if strings.HasSuffix(line, "\r") {
		return "has Windows line endings (CRLF) in the line that names its interpreter; convert them to LF"
	}
	if words := strings.Fields(line); len(words) > 0 && isMissing(words[0]) {
		return fmt.Sprintf("needs the interpreter %q, which this machine lacks; install it, or change the script's first line", words[0])
	}
	return ""
}

func binaryProblem(program *elf.File) string {
	if name, known := architectures[program.Machine]; known && name != runtime.GOARCH {
		return builtFor("the architecture " + name)
	}
	for _, segment := range program.Progs {
		if segment.Type != elf.PT_INTERP {
			continue
		}
		if loader := firstBytes(segment.Open()); isMissing(loader) {
			return fmt.Sprintf("is dynamically linked and needs the loader %q, which this machine lacks; "+
				"build a static binary, in Go with CGO_ENABLED=0", loader)
		}
	}
	return ""
}

func builtFor(target string) string {
	return fmt.Sprintf("is built for %s; build it for %s/%s", target, runtime.GOOS, runtime.GOARCH)
}

func firstBytes(r io.Reader) string {
	head, _ := io.ReadAll(io.LimitReader(r, 512)) // what was read before an error is still useful
	return string(bytes.TrimRight(head, "\x00"))
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// programFile identifies the file that a command named at one moment. Nil stands for a missing file.
type programFile struct {
	path  string
	info  os.FileInfo
	build string // see Usage.Build; set only by identifyProgram
}

func findProgram(command string) *programFile {
	path, err := exec.LookPath(command)
	if err != nil {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	return &programFile{path: path, info: info}
}

// identifyProgram is findProgram with a checksum. It skips the host's own executable, which is large and has a version.
func identifyProgram(command string) *programFile {
	p := findProgram(command)
	if own, _ := os.Executable(); p == nil || p.isAt(own) {
		return p
	}
	if sum, err := fileSum(p.path); err == nil { // a program may be executable without being readable
		p.build = hex.EncodeToString(sum)
	}
	return p
}

// isAt reports whether a command names this file, and the file has not changed.
func (p *programFile) isAt(command string) bool {
	now := findProgram(command)
	return p != nil && now != nil && os.SameFile(p.info, now.info) && p.info.ModTime().Equal(now.info.ModTime())
}

func fileSum(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return sum.Sum(nil), err
}

// KeepProgram keeps the executable of the running process open, so that Serve can start it again although another file has
// taken its name. It does so only on Linux, and not for a script. Serve starts the kept executable if the configured file
// fails CheckFile, or after RejectProgram. ReleaseProgram closes the file.
func (c *Client) KeepProgram() {
	c.rejected.Store(nil)
	file, err := os.Open(fmt.Sprintf("/proc/%d/exe", c.Usage().PID))
	if err != nil {
		return
	}
	info, err := file.Stat()
	if started := c.started.Load(); err == nil && started != nil && os.SameFile(started.info, info) { // not a script's interpreter
		file = c.kept.Swap(file)
	}
	if file != nil {
		_ = file.Close()
	}
}

// RejectProgram makes Serve start the kept executable, until the configured file changes or KeepProgram is called again.
func (c *Client) RejectProgram() { c.rejected.Store(findProgram(c.command.Path)) }

// ReleaseProgram undoes KeepProgram.
func (c *Client) ReleaseProgram() {
	if file := c.kept.Swap(nil); file != nil {
		_ = file.Close()
	}
}

// nextCommand returns the command for the next start. It names the kept executable if the configured file cannot start, or
// is another file that was rejected.
func (c *Client) nextCommand() Command {
	command, file, rejected := c.command, c.kept.Load(), c.rejected.Load()
	if file != nil && (c.CheckFile() != nil || rejected.isAt(command.Path) && !rejected.isAt(keptPath(file))) {
		command.Path = keptPath(file)
	}
	return command
}

func keptPath(file *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", file.Fd()) }
