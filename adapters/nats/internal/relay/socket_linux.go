package relay

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
)

// A handover is one byte with the descriptors of the socket and the pipe. Linux ends a read after that byte.
const (
	descriptors     = 2
	descriptorBytes = 4
)

// localAddress returns the name of the relay's abstract Unix socket, which no other program can know in advance.
func localAddress(secret string) (address string, ok bool) {
	return fmt.Sprintf("@grove-relay-%x", sha256.Sum256([]byte(secret))), true
}

func sendSocket(relay *net.UnixConn, socket net.Conn, pipe *os.File) error {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return errors.ErrUnsupported
	}
	file, err := tcp.File() // a copy, so that a blocked write does not block Disconnect
	if err != nil {
		return err
	}
	defer file.Close()
	raw, err := file.SyscallConn() // Fd would make all copies of the socket blocking
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) {
		_, _, err = relay.WriteMsgUnix([]byte{0}, syscall.UnixRights(int(fd), int(pipe.Fd())), nil)
	})
	return errors.Join(controlErr, err)
}

// receiveSocket reads into p. If a handover follows these bytes, it also returns the socket and the pipe.
func receiveSocket(adapter *net.UnixConn, p []byte) (n int, socket net.Conn, pipe io.Closer, err error) {
	control := make([]byte, syscall.CmsgSpace(descriptors*descriptorBytes))
	n, length, flags, _, err := adapter.ReadMsgUnix(p, control)
	if err != nil {
		return 0, nil, nil, err
	}
	if length == 0 && flags&syscall.MSG_CTRUNC == 0 {
		return n, nil, nil, nil
	}
	var fds []int
	if messages, _ := syscall.ParseSocketControlMessage(control[:length]); len(messages) > 0 {
		fds, _ = syscall.ParseUnixRights(&messages[0]) // after an error there are none
	}
	if len(fds) != descriptors { // perhaps the process has too many open files
		for _, fd := range fds {
			_ = syscall.Close(fd)
		}
		return 0, nil, nil, errors.New("the socket of a route has not arrived")
	}
	file, pipe := os.NewFile(uintptr(fds[0]), "route"), os.NewFile(uintptr(fds[1]), "pipe")
	defer file.Close()
	if socket, err = net.FileConn(file); err != nil {
		return 0, nil, nil, errors.Join(err, pipe.Close())
	}
	return n - 1, socket, pipe, nil
}
