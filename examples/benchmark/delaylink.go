package main

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The link is a TUN device with the address nearHost. Each packet for farHost comes back after a delay, with the two addresses
// swapped. So a connection to farHost reaches the same port of nearHost, and TCP itself sees the round trip.
const (
	linkName = "between"
	nearHost = "10.0.0.1"
	farHost  = "10.0.0.2"
	linkMTU  = 9000 // as between the zones of a cloud
)

// packet is an IPv4 packet on its way.
type packet struct {
	due  time.Time
	size int
	data [linkMTU]byte
}

// turnAround swaps the addresses of a packet, which changes no checksum. It returns false for anything but IPv4.
func turnAround(p []byte) bool {
	if len(p) < 20 || p[0]>>4 != 4 {
		return false
	}
	from, to := (*[4]byte)(p[12:]), (*[4]byte)(p[16:])
	*from, *to = *to, *from
	return true
}

// mirror sends each packet of a device back after a delay, in order, until the device fails. While 4,096 packets are on their
// way, further ones wait in the device.
func mirror(device int, delay time.Duration) error {
	ring := make([]packet, 4096)
	first, count := 0, 0
	for {
		for ; count > 0 && !time.Now().Before(ring[first].due); first, count = (first+1)%len(ring), count-1 {
			if _, err := transfer(unix.SYS_WRITE, device, ring[first].data[:ring[first].size]); err != nil {
				return fmt.Errorf("deliver a packet: %w", err)
			}
		}
		watched := unix.PollFd{Fd: int32(device), Events: unix.POLLIN}
		if count == len(ring) {
			watched.Fd = -1
		}
		wait := time.Hour
		if count > 0 {
			wait = max(0, time.Until(ring[first].due))
		} else {
			first = 0 // so that a light load stays in the processor's cache
		}
		timeout := unix.NsecToTimespec(int64(wait))
		_, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&watched)), 1, uintptr(unsafe.Pointer(&timeout)), 0, 0, 0)
		if errno != 0 && errno != unix.EINTR {
			return fmt.Errorf("wait for a packet: %w", errno)
		}
		if watched.Revents == 0 {
			continue
		}
		p := &ring[(first+count)%len(ring)]
		size, err := transfer(unix.SYS_READ, device, p.data[:])
		if err != nil {
			return fmt.Errorf("take a packet: %w", err)
		}
		if turnAround(p.data[:size]) {
			p.due, p.size = time.Now().Add(delay), size
			count++
		}
	}
}

// transfer reads or writes. It does not tell Go's scheduler, which would wake further threads for each call that waits.
func transfer(call uintptr, descriptor int, data []byte) (int, error) {
	for {
		n, _, errno := unix.RawSyscall(call, uintptr(descriptor), uintptr(unsafe.Pointer(&data[0])), uintptr(len(data)))
		switch {
		case errno == unix.EINTR:
		case errno != 0:
			return 0, errno
		case n == 0:
			return 0, errors.New("the device is closed")
		default:
			return int(n), nil
		}
	}
}
