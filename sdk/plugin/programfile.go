package plugin

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"os/exec"
)

// programFile identifies the file that a command named at one moment. Nil stands for a missing file.
type programFile struct {
	path  string
	info  os.FileInfo
	build string // see Usage.Build; set only by identifyProgram
}

func findProgram(command string) *programFile {
	path, err := exec.LookPath(command)
	if err != nil {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	return &programFile{path: path, info: info}
}

// identifyProgram is findProgram with a checksum. It skips the host's own executable, which is large and has a version.
func identifyProgram(command string) *programFile {
	p := findProgram(command)
	if own, _ := os.Executable(); p == nil || p.isAt(own) {
		return p
	}
	if sum, err := fileSum(p.path); err == nil { // a program may be executable without being readable
		p.build = hex.EncodeToString(sum)
	}
	return p
}

// isAt reports whether a command names this file, and the file has not changed.
func (p *programFile) isAt(command string) bool {
	now := findProgram(command)
	return p != nil && now != nil && os.SameFile(p.info, now.info) && p.info.ModTime().Equal(now.info.ModTime())
}

func fileSum(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return sum.Sum(nil), err
}
