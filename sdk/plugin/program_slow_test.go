//go:build slow && linux && (amd64 || arm64)

package plugin

import (
	"debug/elf"
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// dynamicBinary returns an ELF file that only names a missing loader.
func dynamicBinary(machine elf.Machine) string {
	const loader = "/missing/ld.so\x00"
	file, _ := binary.Append(nil, binary.LittleEndian, elf.Header64{
		Ident: [16]byte{0x7f, 'E', 'L', 'F', 2, 1, 1}, Type: uint16(elf.ET_EXEC), Machine: uint16(machine), Version: 1,
		Phoff: 64, Ehsize: 64, Phentsize: 56, Phnum: 1,
	})
	file, _ = binary.Append(file, binary.LittleEndian, elf.Prog64{Type: uint32(elf.PT_INTERP), Off: 120, Filesz: uint64(len(loader))})
	return string(file) + loader
}

func TestErrorSaysWhyAFileCannotStart(t *testing.T) {
	native := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}[runtime.GOARCH]
	for content, want := range map[string]string{
		"#! /missing/python -u\n":  `needs the interpreter "/missing/python"`,
		"#!/bin/sh\r\n":            "(CRLF)",
		"#!/usr/bin/env sh\r\n":    "(CRLF)",
		"\xcf\xfa\xed\xfe":         "built for macOS",
		"\x7fELF":                  "must be an executable program",
		dynamicBinary(native):      `needs the loader "/missing/ld.so"`,
		dynamicBinary(elf.EM_S390): "built for the architecture s390x",
	} {
		path := filepath.Join(t.TempDir(), "frontend")
		if err := os.WriteFile(path, []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
		err := New(Command{Path: path, Log: slog.New(slog.DiscardHandler)}).CheckSettings(t.Context())
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
