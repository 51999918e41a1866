package sizes

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// probePause is the time between two writes whose slowest a line shows.
const probePause = 5 * time.Millisecond

// diskAlone prints the slowest small write to a file while the server is idle. A server cannot have a better worst write.
func (s *server) diskAlone(during time.Duration) {
	if s.err != nil {
		return
	}
	file, err := os.Create(filepath.Join(s.work, "probe"))
	if s.err = err; err != nil {
		return
	}
	defer file.Close()
	var writes []time.Duration
	for end := time.Now().Add(during); len(writes) == 0 || s.err == nil && time.Now().Before(end); time.Sleep(probePause) {
		began := time.Now()
		_, err := file.WriteAt(make([]byte, 300), 0)
		s.err = errors.Join(err, file.Sync())
		writes = append(writes, time.Since(began))
	}
	s.print("the disk alone", 1, during, 0, slowest(writes))
}
