package testcluster

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
)

// opener returns the index of the node that has opened a connection to the relay. In a network namespace a node has an
// address of its own. On loopback it is the process that has the other end of the connection.
func (c *Cluster) opener(conn net.Conn) (index int, found bool) {
	if c.net.name != "" {
		index = slices.Index(c.net.hosts, conn.RemoteAddr().(*net.TCPAddr).IP.String())
		return index, index >= 0
	}
	socket, err := otherEnd(conn)
	if err != nil {
		return 0, false
	}
	index = slices.IndexFunc(c.Servers, func(s *Server) bool { return hasFile(s.Pid(), socket) })
	return index, index >= 0
}

// otherEnd returns the name under which a process has the other end of a connection on loopback.
func otherEnd(conn net.Conn) (string, error) {
	inode, err := socketInode(conn.RemoteAddr().(*net.TCPAddr), conn.LocalAddr().(*net.TCPAddr))
	return fmt.Sprintf("socket:[%d]", inode), err
}

// hasFile reports whether a process has a file open.
func hasFile(pid int, name string) bool {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	files, _ := os.ReadDir(dir) // a process that has ended has none
	return slices.ContainsFunc(files, func(file os.DirEntry) bool {
		target, _ := os.Readlink(dir + file.Name())
		return target == name
	})
}

// CheckRelay returns an error if the relay cannot tell the nodes apart on this machine. It tries a connection of its own.
func CheckRelay() error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer listener.Close()
	opened, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return err
	}
	defer opened.Close()
	accepted, err := listener.Accept()
	if err != nil {
		return err
	}
	defer accepted.Close()
	socket, err := otherEnd(accepted)
	if err == nil && !hasFile(os.Getpid(), socket) {
		err = errors.New("/proc does not list its socket")
	}
	if err != nil {
		return fmt.Errorf("the process that has opened a connection cannot be found: %w", err)
	}
	return nil
}
