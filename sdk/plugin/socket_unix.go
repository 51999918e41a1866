//go:build unix

package plugin

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
)

// offerSocket makes a pair of connected sockets, and lets the command inherit one. The pair has no address, so no other
// process can connect to it. The caller closes both ends: theirs as soon as the command has started.
func offerSocket(cmd *exec.Cmd, variable string) (ours *net.UnixConn, theirs *os.File, err error) {
	syscall.ForkLock.RLock() // no other child may inherit them
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	theirs = os.NewFile(uintptr(pair[1]), "socket of the plugin")
	if ours, err = unixConn(os.NewFile(uintptr(pair[0]), "socket")); err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return ours, theirs, passSocket(cmd, variable, theirs)
}

// passSocket lets the command inherit a socket, and names the socket in an environment variable.
func passSocket(cmd *exec.Cmd, variable string, socket *os.File) error {
	const firstExtraFile = 3
	cmd.Env = append(cmd.Env, fmt.Sprintf("%s=%d:%s", variable, firstExtraFile+len(cmd.ExtraFiles), socketInode(int(socket.Fd()))))
	cmd.ExtraFiles = append(cmd.ExtraFiles, socket)
	return nil
}

// inheritedFile returns the socket that the host has offered, or nil. A program between the host and the plugin may have
// closed it, and its number may be that of another file by now, so the inode must be the one that the host names.
func inheritedFile(offer string) *os.File {
	var fd int
	var inode string
	if _, err := fmt.Sscanf(offer, "%d:%s", &fd, &inode); err != nil || socketInode(fd) != inode {
		return nil
	}
	return os.NewFile(uintptr(fd), "socket")
}

// inheritedSocket is inheritedFile for a socket from offerSocket.
func inheritedSocket(offer string) (conn *net.UnixConn) {
	if file := inheritedFile(offer); file != nil {
		conn, _ = unixConn(file) // nil after an error
	}
	return conn
}

// socketInode returns the inode number of a socket, or "" if the descriptor is not one.
func socketInode(fd int) string {
	var stat syscall.Stat_t
	if syscall.Fstat(fd, &stat) != nil || stat.Mode&syscall.S_IFMT != syscall.S_IFSOCK {
		return ""
	}
	return fmt.Sprint(stat.Ino)
}

// readWithSockets reads from conn, and also returns up to two descriptors that were sent with the bytes.
func readWithSockets(conn *net.UnixConn, p []byte) (n int, sockets []*os.File, err error) {
	control := make([]byte, syscall.CmsgSpace(2*4))
	n, size, _, _, err := conn.ReadMsgUnix(p, control)
	if err != nil {
		return 0, nil, err
	}
	messages, err := syscall.ParseSocketControlMessage(control[:size])
	for _, message := range messages {
		descriptors, _ := syscall.ParseUnixRights(&message) // none in a message of another kind
		for _, fd := range descriptors {
			sockets = append(sockets, os.NewFile(uintptr(fd), "socket of the plugin"))
		}
	}
	return n, sockets, err
}

// unixConn replaces a descriptor with a connection that child processes do not inherit.
func unixConn(file *os.File) (*net.UnixConn, error) {
	defer file.Close()
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	if unix, ok := conn.(*net.UnixConn); ok {
		return unix, nil
	}
	return nil, errors.Join(errors.New("not a Unix socket"), conn.Close())
}
