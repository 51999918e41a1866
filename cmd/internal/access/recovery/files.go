package recovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/sdk/access"
)

// The files in the data folder.
const (
	requestFile = "recover.request"
	answerFile  = "recover.answer"
	maxFile     = 16 << 10 // bytes
)

// request is the content of requestFile.
type request struct {
	ID       string          `json:"id"`
	Name     string          `json:"name"`
	Password access.Password `json:"password"`
}

// answer is the content of answerFile.
type answer struct {
	ID      string `json:"id"`                // of the request
	Waits   string `json:"waits,omitempty"`   // why the server has not taken the request yet
	Error   string `json:"error,omitempty"`   // why the request has failed
	Warning string `json:"warning,omitempty"` // about a request that has succeeded
}

// write replaces a file at once. Others can read it, because root may write for the server's user; the hash of a random
// password tells them nothing.
func write(dir, name string, content any) error {
	temp, err := os.CreateTemp(dir, ".recover-*")
	if err != nil {
		return err
	}
	if err = errors.Join(json.NewEncoder(temp).Encode(content), temp.Chmod(0o644), temp.Sync(), temp.Close()); err == nil {
		err = os.Rename(temp.Name(), filepath.Join(dir, name))
	}
	if err != nil {
		_ = os.Remove(temp.Name())
	}
	return err
}

// read decodes a file, and returns what the file system says about it.
func read(dir, name string, content any) (os.FileInfo, error) {
	path := filepath.Join(dir, name)
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no regular file", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if json.NewDecoder(io.LimitReader(file, maxFile)).Decode(content) != nil {
		return nil, fmt.Errorf("%s is not a file of 'grove user recover'", path)
	}
	return file.Stat()
}
