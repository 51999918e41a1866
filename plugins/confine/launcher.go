//go:build linux && (amd64 || arm64)

package confine

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"
)

// The launcher's arguments are launcherName, the number of its first own descriptor, the program, and the program's
// argv. Its descriptors are the ruleset, a pipe for its error, and perhaps the program. The pipe gets the text of an
// error, or confined and then the number of the error of execve, if there is any.
const (
	launcherName  = "grove-confine"
	ownExecutable = "/proc/self/exe"
	firstExtra    = 3 // the descriptor of the first of exec.Cmd.ExtraFiles
	confined      = "confined "

	// envPrefix hides the program's variables from the launcher, which must not obey LD_PRELOAD or GODEBUG.
	envPrefix = "GROVE_CONFINED_"
)

// launchTimeout limits the launcher's start, which includes init functions of a program that embeds the server.
var launchTimeout = 30 * time.Second

func init() {
	if len(os.Args) < 4 || os.Args[0] != launcherName {
		return
	}
	first, err := strconv.Atoi(os.Args[1])
	if err != nil {
		return
	}
	runtime.LockOSThread() // the limits apply to one thread, and execve ends the others
	var report string
	if err := confineThread(first); err != nil {
		report = err.Error()
	} else {
		_, _ = unix.Write(first+1, []byte(confined)) // the member may have died
		errno, _ := errors.AsType[syscall.Errno](syscall.Exec(os.Args[2], os.Args[3:], programEnv()))
		report = strconv.Itoa(int(errno))
	}
	_, _ = unix.Write(first+1, []byte(report)) // the member may have died
	os.Exit(1)
}

// launch calls start with the launcher in place of the command's program, and waits until the program runs.
func launch(cmd *exec.Cmd, rules *os.File, start func() error) error {
	reports, theirs, err := os.Pipe()
	if err != nil {
		return err
	}
	defer reports.Close()
	defer theirs.Close()
	path, args, env, files := cmd.Path, cmd.Args, cmd.Env, cmd.ExtraFiles
	defer func() { cmd.Path, cmd.Args, cmd.Env, cmd.ExtraFiles = path, args, env, files }()
	first, program := firstExtra+len(files), path
	cmd.ExtraFiles = append(slices.Clip(files), rules, theirs)
	if strings.HasPrefix(path, "/proc/") { // such a link means nothing in the launcher, or is closed to it
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		program = descriptorPath(firstExtra + len(cmd.ExtraFiles))
		cmd.ExtraFiles = append(cmd.ExtraFiles, file)
	}
	variables := cmd.Environ()
	for i := range variables {
		variables[i] = envPrefix + variables[i]
	}
	cmd.Path, cmd.Env = ownExecutable, variables
	cmd.Args = append([]string{launcherName, strconv.Itoa(first), program}, args...)
	if err := start(); err != nil {
		return err
	}
	_ = theirs.Close() // so that the pipe ends with the launcher's execve
	if err := awaitLauncher(reports, path); err != nil {
		_ = cmd.Process.Kill() // it may have ended
		return err
	}
	return nil
}

// awaitLauncher reads the launcher's pipe to its end, and returns nil if the launcher has executed the program.
func awaitLauncher(reports *os.File, program string) error {
	const remedy = "if a program embeds the server, its init functions must not block or exit"
	if err := reports.SetReadDeadline(time.Now().Add(launchTimeout)); err != nil {
		return err
	}
	report, err := io.ReadAll(reports)
	number, isConfined := strings.CutPrefix(string(report), confined)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("confine the process: the server's executable has not started it within %v; %s", launchTimeout, remedy)
	case err != nil:
		return err
	case len(report) == 0:
		return fmt.Errorf("confine the process: the server's executable ended before it started the process; %s", remedy)
	case !isConfined:
		return fmt.Errorf("confine the process: %s", report)
	case number == "":
		return nil
	}
	errno, _ := strconv.Atoi(number) // the launcher has written it
	return &fs.PathError{Op: "fork/exec", Path: program, Err: syscall.Errno(errno)}
}

// programEnv returns the launcher's variables under their real names.
func programEnv() []string {
	env := os.Environ()
	for i := range env {
		env[i] = strings.TrimPrefix(env[i], envPrefix)
	}
	return env
}

// confineThread applies the ruleset with a descriptor to the calling thread, and makes execve close all descriptors from
// that number on. The member may have inherited a secret in such a descriptor.
func confineThread(rules int) error {
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return err
	}
	for _, entry := range open {
		if fd, err := strconv.Atoi(entry.Name()); err == nil && fd >= rules {
			unix.CloseOnExec(fd)
		}
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return os.NewSyscallError("prctl", err)
	}
	if err := dropCapabilities(); err != nil {
		return os.NewSyscallError("capset", err)
	}
	if err := ll.LandlockRestrictSelf(rules, 0); err != nil {
		return os.NewSyscallError("landlock_restrict_self", err)
	}
	return os.NewSyscallError("seccomp", filterSystemCalls())
}

// keptCapabilities let a process of root use other users' files, change its user, and listen on a low port. None of them
// overrides Landlock, as those for raw sockets, devices or kernel modules would.
const keptCapabilities = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER | 1<<unix.CAP_KILL |
	1<<unix.CAP_SETGID | 1<<unix.CAP_SETUID | 1<<unix.CAP_NET_BIND_SERVICE

// dropCapabilities leaves the thread at most keptCapabilities. With no_new_privs, execve does not give the others back.
func dropCapabilities() error {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData // the low and the high 32 capabilities
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return err
	}
	kept := [2]unix.CapUserData{{
		Effective:   sets[0].Effective & keptCapabilities,
		Permitted:   sets[0].Permitted & keptCapabilities,
		Inheritable: sets[0].Inheritable & keptCapabilities,
	}}
	if kept == sets { // a service's filter of system calls may forbid capset
		return nil
	}
	return unix.Capset(&header, &kept[0])
}
