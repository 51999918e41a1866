package main

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"syscall"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// The floor is a server that makes only the system calls that a load needs. It has one thread, no tree, no sessions and no
// elections, and its answers are fixed. It appends writes and new sessions to a file, and syncs it once for all that
// have arrived together. The first server of three also sends them to the others, and waits for one of them.
//
// So its numbers show what the kernel, the disk and the load generator allow on this machine. With many clients it is
// no strict bound, because a server can use several threads.

// floorName is the name of its kind, and the command that makes this program the floor.
const floorName = "floor"

func floors(grove string) kind {
	return kind{name: floorName, speaks: jute{grove}, extra: true,
		command: func(s *server, all []*server) (*exec.Cmd, error) {
			args := []string{floorName, "follower", s.client}
			if s == all[0] {
				args[1] = "leader"
				for _, other := range all[1:] {
					args = append(args, other.client)
				}
			}
			program, err := os.Executable()
			return exec.Command(program, args...), err
		}}
}

type floor struct {
	role     string // for the answer to srvr
	poller   int
	clients  map[int]*floorClient // by descriptor
	watchers []*floorClient
	due      []*floorClient // have something to be sent, in this order
	log      *floorLog
}

type floorClient struct {
	socket  int // -1 when it is closed
	in, out []byte
	greeted bool
}

// serveFloor serves clients at an address until the process is killed.
func serveFloor(role, address string, followers []string) (err error) {
	f := &floor{role: role, clients: make(map[int]*floorClient)}
	if f.log, err = openFloorLog(followers); err != nil {
		return err
	}
	if f.poller, err = syscall.EpollCreate1(0); err != nil {
		return err
	}
	listener, at, err := floorSocket(address)
	if err != nil {
		return err
	}
	err = errors.Join(syscall.SetsockoptInt(listener, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1), syscall.Bind(listener, at),
		syscall.Listen(listener, 4096), syscall.SetNonblock(listener, true), f.poll(listener))
	ready, buffer := make([]syscall.EpollEvent, 256), make([]byte, 64<<10)
	for err == nil {
		n, _ := syscall.EpollWait(f.poller, ready, -1) // a signal may interrupt it
		for _, event := range ready[:max(n, 0)] {
			if int(event.Fd) == listener {
				err = f.accept(listener)
			} else {
				f.read(f.clients[int(event.Fd)], buffer)
			}
		}
		if err = errors.Join(err, f.log.commit()); err == nil {
			f.send()
		}
	}
	return err
}

// floorSocket makes a blocking socket for an IPv4 address. Accepted sockets inherit its TCP_NODELAY.
func floorSocket(address string) (int, syscall.Sockaddr, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return 0, nil, err
	}
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		err = syscall.SetsockoptInt(socket, syscall.IPPROTO_TCP, syscall.TCP_NODELAY, 1)
	}
	return socket, &syscall.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}, err
}

func (f *floor) poll(socket int) error {
	return syscall.EpollCtl(f.poller, syscall.EPOLL_CTL_ADD, socket, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(socket)})
}

// accept takes all connections that wait.
func (f *floor) accept(listener int) error {
	for {
		socket, _, err := syscall.Accept(listener)
		if errors.Is(err, syscall.EAGAIN) {
			return nil
		}
		if err = errors.Join(err, f.poll(socket)); err != nil {
			return err
		}
		f.clients[socket] = &floorClient{socket: socket}
	}
}

// read reads once, and answers the requests that are complete.
func (f *floor) read(c *floorClient, buffer []byte) {
	n, _ := syscall.Read(c.socket, buffer)
	if n > 0 && !c.greeted && string(buffer[:n]) == "srvr" {
		_, _ = syscall.Write(c.socket, []byte("Mode: "+f.role+"\n"))
		n = 0
	}
	if n <= 0 {
		_ = syscall.Close(c.socket)
		delete(f.clients, c.socket)
		c.socket = -1
		return
	}
	rest := append(c.in, buffer[:n]...)
	c.in = rest[:0]
	for len(rest) >= 4 && len(rest)-4 >= int(binary.BigEndian.Uint32(rest)) {
		end := 4 + binary.BigEndian.Uint32(rest)
		f.answer(c, rest[4:end])
		rest = rest[end:]
	}
	c.in = append(c.in, rest...)
}

var floorEvent = wire.AppendEvent(nil, &sdk.Event{Kind: sdk.EventDataChanged, Path: "/grove-bench-0123456789abcdef/0000000"})

func (f *floor) answer(c *floorClient, request []byte) {
	f.due = append(f.due, c)
	if !c.greeted {
		c.greeted = true
		f.log.add(request)
		c.out = wire.AppendConnectResponse(c.out, &wire.ConnectResponse{
			TimeoutMillis: int32(sessionTimeout.Milliseconds()), SessionID: 1,
		})
		return
	}
	h, _, _ := wire.DecodeRequestHeader(request) // only the benchmark sends requests
	switch {
	case h.Kind == sdk.OpGetData && request[len(request)-1] == 1: // with a watch
		f.watchers = append(f.watchers, c)
	case h.Kind == sdk.OpSetData:
		for _, watcher := range f.watchers {
			watcher.out = append(watcher.out, floorEvent...)
		}
		f.due, f.watchers = append(f.due, f.watchers...), f.watchers[:0]
	}
	if h.Kind.Writes() {
		f.log.add(request)
	}
	c.out = wire.AppendReply(c.out, h.Xid, &sdk.Message{Kind: h.Kind, Result: sdk.Result{Data: value}})
}

func (f *floor) send() {
	for _, c := range f.due {
		if len(c.out) > 0 && c.socket >= 0 {
			_, _ = syscall.Write(c.socket, c.out) // the next read notices a broken connection
		}
		c.out = c.out[:0]
	}
	f.due = f.due[:0]
}
