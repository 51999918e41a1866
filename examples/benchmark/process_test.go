package main

import (
	"os/exec"
	"runtime"
	"slices"
	"testing"
)

func TestPeakOfACommandLeavesOutThisProgram(t *testing.T) {
	ballast := slices.Repeat([]byte{1}, 128<<20)
	peak, err := runForPeak(exec.CommandContext(t.Context(), "dd", "if=/dev/zero", "of=/dev/null", "bs=32M", "count=200"))
	if err != nil || peak < 32<<20 || peak > 64<<20 {
		t.Errorf("the peak of a command with a buffer of 32 MiB is %.0f MiB, %v", peak/(1<<20), err)
	}
	runtime.KeepAlive(ballast)
}
