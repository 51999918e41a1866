package plugin

import (
	"bytes"
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"strings"
)

// architectures has Go's names for the machines of ELF files.
var architectures = map[elf.Machine]string{
	elf.EM_X86_64: "amd64", elf.EM_386: "386", elf.EM_AARCH64: "arm64", elf.EM_ARM: "arm", elf.EM_RISCV: "riscv64", elf.EM_S390: "s390x",
}

// whyNotExecutable explains why a file that exists has failed to start, or returns "". The kernel reports a missing
// loader or interpreter as if the file itself were missing.
func whyNotExecutable(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	if program, err := elf.NewFile(file); err == nil {
		return binaryProblem(program)
	}
	switch head := firstBytes(file); {
	case strings.HasPrefix(head, "#!"):
		line, _, _ := strings.Cut(head[2:], "\n")
		return scriptProblem(line)
	case strings.HasPrefix(head, "\xcf\xfa\xed\xfe") && runtime.GOOS != "darwin":
		return builtFor("macOS")
	case strings.HasPrefix(head, "MZ") && runtime.GOOS != "windows":
		return builtFor("Windows")
	}
	return ""
}

func scriptProblem(line string) string {
	if strings.HasSuffix(line, "\r") {
		return "has Windows line endings (CRLF) in the line that names its interpreter; convert them to LF"
	}
	if words := strings.Fields(line); len(words) > 0 && isMissing(words[0]) {
		return fmt.Sprintf("needs the interpreter %q, which this machine lacks; install it, or change the script's first line", words[0])
	}
	return ""
}

func binaryProblem(program *elf.File) string {
	if name, known := architectures[program.Machine]; known && name != runtime.GOARCH {
		return builtFor("the architecture " + name)
	}
	for _, segment := range program.Progs {
		if segment.Type != elf.PT_INTERP {
			continue
		}
		if loader := firstBytes(segment.Open()); isMissing(loader) {
			return fmt.Sprintf("is dynamically linked and needs the loader %q, which this machine lacks; "+
				"build a static binary, in Go with CGO_ENABLED=0", loader)
		}
	}
	return ""
}

func builtFor(target string) string {
	return fmt.Sprintf("is built for %s; build it for %s/%s", target, runtime.GOOS, runtime.GOARCH)
}

func firstBytes(r io.Reader) string {
	head, _ := io.ReadAll(io.LimitReader(r, 512)) // what was read before an error is still useful
	return string(bytes.TrimRight(head, "\x00"))
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}
