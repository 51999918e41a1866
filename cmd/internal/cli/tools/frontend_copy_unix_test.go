//go:build unix

package tools

import (
	"debug/elf"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// binaryWith returns a Linux binary with one segment.
func binaryWith(t *testing.T, segment elf.ProgType) string {
	t.Helper()
	header := elf.Header64{Version: 1, Phoff: 64, Phentsize: 56, Phnum: 1}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01")
	data, err := binary.Append(nil, binary.LittleEndian, struct {
		elf.Header64
		elf.Prog64
	}{header, elf.Prog64{Type: uint32(segment)}})
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestCopyReplacesTheTargetOnlyWithAStaticBinary(t *testing.T) {
	program, target := filepath.Join(t.TempDir(), "lines"), filepath.Join(t.TempDir(), "lines")
	static := binaryWith(t, elf.PT_LOAD)
	for i, step := range []struct{ content, refusal, want string }{
		{static + "a longer build", "", static + "a longer build"},
		{static, "", static},
		{binaryWith(t, elf.PT_INTERP), "CGO_ENABLED=0", static},
		{"#!/usr/bin/python3\n", "not a Linux binary", static},
		{"", "not a Linux binary", static},
	} {
		if err := os.WriteFile(program, []byte(step.content), 0o600); err != nil {
			t.Fatal(err)
		}
		err := copyProgram(program, target)
		if (err == nil) != (step.refusal == "") || err != nil && !strings.Contains(err.Error(), step.refusal) {
			t.Fatalf("step %d: got %v, want %q", i, err, step.refusal)
		}
		if got, err := os.ReadFile(target); err != nil || string(got) != step.want {
			t.Fatalf("step %d: the target has %q (%v), want %q", i, got, err, step.want)
		}
		if info, err := os.Stat(target); err != nil || info.Mode()&0o100 == 0 {
			t.Fatalf("step %d: the target is not executable (%v)", i, err)
		}
	}
}
