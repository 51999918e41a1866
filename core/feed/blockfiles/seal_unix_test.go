//go:build unix

package blockfiles

import (
	"syscall"
	"testing"
)

func TestBlockWhoseLengthDoesNotFitIsRefused(t *testing.T) {
	huge, err := syscall.Mmap(-1, 0, 1<<32, syscall.PROT_NONE, syscall.MAP_ANON|syscall.MAP_PRIVATE) // takes no memory
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Munmap(huge)
	if _, err := Compress(nil, huge); err == nil {
		t.Error("Compress accepts 4 GiB")
	}
	if _, _, err := Seal(huge, nil, nil); err == nil {
		t.Error("Seal accepts 4 GiB")
	}
}
