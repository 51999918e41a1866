package recovery

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/durable"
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
	text, err := json.Marshal(content)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, name), text, 0o644)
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
