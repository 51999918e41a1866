package testcluster

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketQuery is a message of netlink that asks for one TCP socket: struct inet_diag_req_v2 of sock_diag(7).
type socketQuery struct {
	unix.NlMsghdr
	Family, Protocol, _, _ uint8
	States                 uint32
	LocalPort, RemotePort  [2]byte // big endian
	Local, Remote          [16]byte
	Interface              uint32
	Cookie                 [2]uint32
}

// inodeOffset is the place of the inode in the reply, struct inet_diag_msg.
const inodeOffset = unix.SizeofNlMsghdr + 68

// socketInode returns the inode of the TCP socket between two addresses of IPv4. /proc/net/tcp has it too, but the kernel
// needs milliseconds to list all sockets, and then the relay falls behind on a busy machine.
func socketInode(local, remote *net.TCPAddr) (uint32, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, os.NewSyscallError("sock_diag", err)
	}
	netlink := os.NewFile(uintptr(fd), "sock_diag")
	defer netlink.Close()
	const all = ^uint32(0)
	q := socketQuery{Family: unix.AF_INET, Protocol: unix.IPPROTO_TCP, States: all, Cookie: [2]uint32{all, all}}
	q.NlMsghdr = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	binary.BigEndian.PutUint16(q.LocalPort[:], uint16(local.Port))
	binary.BigEndian.PutUint16(q.RemotePort[:], uint16(remote.Port))
	copy(q.Local[:], local.IP.To4())
	copy(q.Remote[:], remote.IP.To4())
	if err := binary.Write(netlink, binary.NativeEndian, &q); err != nil {
		return 0, err
	}
	reply := make([]byte, 1024)
	n, err := netlink.Read(reply)
	switch {
	case err != nil:
		return 0, err
	case binary.NativeEndian.Uint16(reply[4:]) == unix.NLMSG_ERROR:
		return 0, os.NewSyscallError("sock_diag", syscall.Errno(-int32(binary.NativeEndian.Uint32(reply[unix.SizeofNlMsghdr:]))))
	case n < inodeOffset+4:
		return 0, errors.New("sock_diag: the reply is too short")
	}
	return binary.NativeEndian.Uint32(reply[inodeOffset:]), nil
}
