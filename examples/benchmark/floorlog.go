package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// floorLog makes the writes of the floor durable. It is a client of the followers, and sends them each batch as one write.
type floorLog struct {
	file    int
	small   *floorBlocks // nil where the file system has no direct writes
	batch   []byte
	request []byte
	poller  int
	owed    map[int]int // by the socket of a follower: the bytes of replies that it has not sent yet
}

var floorAck = wire.AppendReply(nil, 1, &sdk.Message{Kind: sdk.OpSetData})

// openFloorLog makes a file in the current folder, and waits until the followers answer.
func openFloorLog(followers []string) (l *floorLog, err error) {
	l = &floorLog{owed: make(map[int]int), small: openFloorBlocks()}
	if l.file, err = syscall.Open("wal", syscall.O_CREAT|syscall.O_WRONLY, 0o600); err != nil {
		return nil, fmt.Errorf("make the log: %w", err)
	}
	l.poller, err = syscall.EpollCreate1(0)
	err = errors.Join(err, syscall.Fallocate(l.file, 0, 0, diskFile))
	for _, address := range followers {
		err = errors.Join(err, l.connect(address))
	}
	return l, err
}

func (l *floorLog) connect(address string) error {
	err := until(context.Background(), address+" answers", func(ctx context.Context) bool { return jute{}.read(ctx, address) == nil })
	if err != nil {
		return err
	}
	socket, at, err := floorSocket(address)
	if err == nil {
		err = syscall.Connect(socket, at)
	}
	if err == nil {
		_, err = syscall.Write(socket, wire.AppendConnectRequest(nil, new(wire.ConnectRequest)))
	}
	if err == nil {
		_, err = syscall.Read(socket, make([]byte, 256))
	}
	if err != nil {
		return err
	}
	l.owed[socket] = 0
	return syscall.EpollCtl(l.poller, syscall.EPOLL_CTL_ADD, socket, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(socket)})
}

func (l *floorLog) add(record []byte) { l.batch = append(l.batch, record...) }

// commit returns when the records are on the disk, and on that of one follower if there are any.
func (l *floorLog) commit() (err error) {
	if len(l.batch) == 0 {
		return nil
	}
	if l.request, err = wire.AppendRequest(l.request[:0], 1, &sdk.Op{Kind: sdk.OpSetData, Path: "/", Data: l.batch}); err != nil {
		return err
	}
	l.batch = l.batch[:0]
	for socket := range l.owed {
		if _, err := syscall.Write(socket, l.request); err != nil {
			return err
		}
		l.owed[socket] += len(floorAck)
	}
	if err = l.write(l.request); err != nil || len(l.owed) == 0 {
		return err
	}
	return l.awaitAck()
}

func (l *floorLog) write(p []byte) error {
	if l.small != nil && len(p) <= floorBlock {
		return l.small.write(p)
	}
	_, err := syscall.Write(l.file, p)
	return errors.Join(err, syscall.Fdatasync(l.file))
}

// awaitAck waits until one follower has answered everything.
func (l *floorLog) awaitAck() error {
	var ready [2]syscall.EpollEvent
	var replies [4096]byte
	for done := false; !done; {
		count, _ := syscall.EpollWait(l.poller, ready[:], -1) // a signal may interrupt it
		for _, event := range ready[:max(count, 0)] {
			n, err := syscall.Read(int(event.Fd), replies[:])
			if n <= 0 {
				return errors.Join(io.ErrUnexpectedEOF, err)
			}
			l.owed[int(event.Fd)] -= n
			done = done || l.owed[int(event.Fd)] == 0
		}
	}
	return nil
}
