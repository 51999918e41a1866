package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// members is the size of the clusters of a real installation.
const members = 3

// insideVariable is set for the program that enterNamespaces starts. Grove would take a name with GROVE_ for a setting.
const insideVariable = "BENCHMARK_INSIDE"

// enterNamespaces runs this program again with its own network, mounts and process ids. However that process ends, the kernel
// then kills its servers and removes its devices and mounts.
func enterNamespaces(ctx context.Context, dir string, args []string, out io.Writer) error {
	if os.Geteuid() != 0 {
		return errors.New("--parts real needs root, for namespaces, a TUN device, FUSE and loop devices")
	}
	dir, err := os.MkdirTemp(dir, "data-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cmd := exec.CommandContext(ctx, "/proc/self/exe", append(slices.Clone(args), "--dir="+dir)...)
	cmd.Env = append(os.Environ(), insideVariable+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
	}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("--parts real: %w", err)
	}
	return nil
}

// site is the slow link and the slow disks that all systems use in turn. It lasts as long as the namespaces.
type site struct {
	disks  []string  // the folder of each member
	delays *exec.Cmd // the process of delay.go
	alive  io.Closer // its standard input

	roundTrip, sync, directWrite time.Duration // as measured
}

// buildSite makes the link and the disks, and measures them.
func buildSite(ctx context.Context, dir string, roundTrip, sync time.Duration) (*site, error) {
	if os.Getpid() != 1 {
		return nil, fmt.Errorf("%s is set outside the benchmark's namespaces", insideVariable)
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		return nil, fmt.Errorf("mount /proc: %w", err)
	}
	devices, err := openDevices()
	for _, device := range devices {
		defer device.Close() // the process of the delays has its own
	}
	if err != nil {
		return nil, err
	}
	s := &site{delays: exec.Command("/proc/self/exe", delayCommand, roundTrip.String(), sync.String())}
	s.delays.Env = append(os.Environ(), "GOGC=off", "GODEBUG=asyncpreemptoff=1") // its loops allocate nothing, and never yield
	s.delays.ExtraFiles, s.delays.Stderr = devices, os.Stderr
	// The last process of a mount namespace unmounts the disks. If that were this one, it would wait for its own replies.
	s.delays.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	begin, err := s.delays.StdinPipe()
	if err == nil {
		s.alive, err = begin, s.delays.Start()
	}
	if err != nil {
		return nil, err
	}
	steps := [][]string{
		{"ip", "link", "set", "lo", "up"},
		{"ip", "address", "add", nearHost, "peer", farHost, "dev", linkName},
		{"ip", "link", "set", linkName, "mtu", strconv.Itoa(linkMTU), "txqueuelen", "10000", "up"},
	}
	for i, connection := range devices[1:] {
		folder := filepath.Join(dir, fmt.Sprint("disk-", i+1))
		image, options := folder+".image", fmt.Sprintf("fd=%d,rootmode=100000,user_id=0,group_id=0", connection.Fd())
		if err := errors.Join(os.Mkdir(folder, 0o700), os.WriteFile(image, nil, 0o600)); err != nil {
			return nil, err
		}
		if err := unix.Mount("disk", image, "fuse", 0, options); err != nil {
			return nil, fmt.Errorf("mount FUSE: %w", err)
		}
		// With a journal, a sync would take one flush or two, depending on how a system allocates its log.
		steps = append(steps, []string{"mkfs.ext4", "-q", "-b4096", "-N8192", "-O^has_journal", "-Enodiscard,lazy_itable_init=0", image},
			[]string{"mount", "-t", "ext4", "-o", "loop", image, folder})
		s.disks = append(s.disks, folder)
	}
	if _, err := begin.Write([]byte{1}); err != nil {
		return nil, err
	}
	for _, step := range steps {
		if _, err := execute(ctx, step...); err != nil {
			return nil, err
		}
	}
	return s, s.measure(sync)
}

// openDevices returns the TUN device, and a FUSE connection for each member.
func openDevices() (devices []*os.File, err error) {
	for _, name := range append([]string{"/dev/net/tun"}, slices.Repeat([]string{"/dev/fuse"}, members)...) {
		descriptor, err := unix.Open(name, unix.O_RDWR|unix.O_CLOEXEC, 0)
		if err != nil {
			return devices, fmt.Errorf("open %s: %w", name, err)
		}
		devices = append(devices, os.NewFile(uintptr(descriptor), name))
	}
	request, err := unix.NewIfreq(linkName)
	if err != nil {
		return devices, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	return devices, os.NewSyscallError("make a TUN device", unix.IoctlIfreq(int(devices[0].Fd()), unix.TUNSETIFF, request))
}

// measure takes the times of the link and of a disk. It fails if a kind of sync escapes the delay.
func (s *site) measure(sync time.Duration) (err error) {
	if s.roundTrip, err = roundTripTime(farHost); err != nil {
		return err
	}
	if s.sync, err = syncTime(s.disks[0]); err != nil {
		return err
	}
	if s.directWrite, err = directWriteTime(s.disks[0]); err != nil {
		return err
	}
	if min(s.sync, s.directWrite) < sync {
		return fmt.Errorf("the disk does not delay by %v: a sync takes %v, and a direct write %v", sync, s.sync, s.directWrite)
	}
	return nil
}

// roundTripTime returns the median time of one byte to a host of this machine and back.
func roundTripTime(host string) (time.Duration, error) {
	listener, err := net.Listen("tcp", ":0")
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	go func() { // ends with the listener or the connection
		if echo, err := listener.Accept(); err == nil {
			_, _ = io.Copy(echo, struct{ io.Reader }{echo}) // hides the socket, or Copy would splice
			echo.Close()
		}
	}()
	nc, err := net.DialTimeout("tcp", net.JoinHostPort(host, strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)), patience)
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	one := make([]byte, 1)
	return medianTime(51, func(int) error {
		deadlineErr := nc.SetDeadline(time.Now().Add(patience))
		_, writeErr := nc.Write(one)
		_, readErr := nc.Read(one)
		return errors.Join(deadlineErr, writeErr, readErr)
	})
}

// execute runs a program and returns what it prints. The error has its complaint.
func execute(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, args[0], args[1:]...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%q: %w: %s", args, err, exit.Stderr)
	}
	return string(out), err
}
