//go:build !unix

package datakey

import (
	"os"
	"os/exec"
)

func killChildrenToo(*exec.Cmd) {}

func copyAccess(*os.File, os.FileInfo) error { return nil }
