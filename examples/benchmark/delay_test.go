package main

import (
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestMirrorReturnsPacketsLateInOrderAndTurnedAround(t *testing.T) {
	const delay = 2 * time.Millisecond
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // as in its own process: a collection would wait for the mirror
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))  // the mirror keeps one
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET, 0)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- mirror(ends[1], delay) }()
	defer func() {
		unix.Close(ends[0])
		<-ended
		unix.Close(ends[1])
	}()
	ip := func(version, from, to, data byte) []byte {
		return []byte{0: version << 4, 12: 10, 15: from, 16: 10, 19: to, 20: data}
	}
	start := time.Now()
	for _, p := range [][]byte{ip(4, 1, 2, 'a'), ip(6, 1, 2, 'x'), ip(4, 1, 2, 'b')} {
		if _, err := unix.Write(ends[0], p); err != nil {
			t.Fatal(err)
		}
	}
	for _, data := range []byte("ab") {
		got := make([]byte, 100)
		n, err := unix.Read(ends[0], got)
		if err != nil || !slices.Equal(got[:n], ip(4, 2, 1, data)) || time.Since(start) < delay {
			t.Fatalf("after %v: got %v, %v", time.Since(start), got[:max(n, 0)], err)
		}
	}
}

func TestDiskKeepsWritesAndAcceptsSyncs(t *testing.T) {
	d := make(memoryDisk, 100)
	ask := func(opcode uint32, offset uint64, size uint32, data string) (failure int32, body []byte) {
		request := append(make([]byte, fuseInHeader+fuseWriteIn), data...)
		native.PutUint32(request[4:], opcode)
		native.PutUint64(request[fuseInHeader+8:], offset)
		native.PutUint32(request[fuseInHeader+16:], size)
		reply := d.answer(request, make([]byte, 1000))
		return int32(native.Uint32(reply[4:])), reply[fuseOutHeader:native.Uint32(reply)]
	}
	if _, written := ask(fuseWrite, 97, 3, "end"); native.Uint32(written) != 3 {
		t.Errorf("the reply to a write is %v", written)
	}
	if _, got := ask(fuseRead, 96, 50, ""); string(got) != "\x00end" {
		t.Errorf("a read across the end gives %q", got)
	}
	if failure, _ := ask(fuseFsync, 0, 0, ""); failure != 0 {
		t.Errorf("a sync fails with %d, so the kernel would send no further one", failure)
	}
}
