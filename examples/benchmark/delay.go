package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// delayCommand makes this program the process that delays packets and syncs: delay ROUND-TRIP SYNC.
const delayCommand = "delay"

// The process inherits the TUN device, and after it one FUSE connection for each member.
const tunDescriptor = 3

// delay serves the link and the disks from the first byte of standard input until its end.
func delay(args []string) error {
	roundTrip, tripErr := time.ParseDuration(args[0])
	sync, syncErr := time.ParseDuration(args[1])
	_, readErr := os.Stdin.Read(make([]byte, 1))
	if err := errors.Join(tripErr, syncErr, readErr); err != nil {
		return err
	}
	runtime.GOMAXPROCS(members + 2) // each loop keeps its own, also while it waits
	ended := make(chan error)       // the first error ends the process, and with it all goroutines
	go func() { ended <- punctually(func() error { return mirror(tunDescriptor, roundTrip/2) }) }()
	for i := range members {
		go func() { ended <- punctually(func() error { return serveDisk(tunDescriptor+1+i, sync) }) }()
	}
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		ended <- err
	}()
	return <-ended
}

// punctually runs a loop on a thread with real-time priority. A cable and a disk do not wait for a processor either.
func punctually(loop func() error) error {
	runtime.LockOSThread()
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0); err != nil {
		return fmt.Errorf("get real-time priority for the delays: %w", err)
	}
	return loop()
}
