package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// dirs is the folder of an embedded server. Its subfolders record how far the server has come on its way into
// the NATS cluster.
type dirs string

// Roots returns the folders in which the servers of a member may keep streams and raft logs.
func Roots(storeDir string) []string {
	d := dirs(storeDir)
	return []string{d.standalone(), filepath.Join(d.clustered(), server.JetStreamStoreDir)}
}

// standalone returns the folder of the streams that the server has as a standalone server.
func (d dirs) standalone() string { return filepath.Join(string(d), server.JetStreamStoreDir) }

// clustered returns the folder of the server's data in the NATS cluster.
func (d dirs) clustered() string { return filepath.Join(string(d), "cluster") }

// hasJoined reports whether the server has ever been in the NATS cluster.
func (d dirs) hasJoined() bool {
	_, err := os.Stat(d.clustered())
	return err == nil
}

// founding returns the file that exists from when the server turns JetStream on until it has known a leader.
func (d dirs) founding() string { return filepath.Join(string(d), "founding") }

// setFounding creates or removes that file, durably.
func (d dirs) setFounding(on bool) (err error) {
	if on {
		err = os.WriteFile(d.founding(), nil, 0o600)
	} else {
		err = os.Remove(d.founding())
	}
	if err != nil {
		return err
	}
	return durable.SyncDir(string(d))
}

// dropUnfounded removes what an attempt to found the NATS cluster has left, also its directories forming and moved. Such
// a server would wait for the same votes for ever.
func (d dirs) dropUnfounded() error {
	if _, err := os.Stat(d.founding()); err == nil {
		if err := os.RemoveAll(d.clustered()); err != nil {
			return err
		}
		return d.setFounding(false)
	}
	return errors.Join(os.RemoveAll(filepath.Join(string(d), "forming")), os.RemoveAll(filepath.Join(string(d), "moved")))
}

// generationPrefix, followed by a number, names an empty file for each generation that the server has entered.
const generationPrefix = "generation-"

// generation returns the generation of the NATS cluster to which the server belongs.
func (d dirs) generation() (newest int64, err error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	for _, entry := range entries {
		if number, ok := strings.CutPrefix(entry.Name(), generationPrefix); ok {
			n, _ := strconv.ParseInt(number, 10, 64) // 0 for a foreign file
			newest = max(newest, n)
		}
	}
	return newest, err
}

// setGeneration enters a generation, after it has durably marked the former data for dropUnfounded.
func (d dirs) setGeneration(n int64) error {
	if err := errors.Join(os.MkdirAll(string(d), 0o700), d.setFounding(true)); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(string(d), generationPrefix+strconv.FormatInt(n, 10)), nil, 0o600)
}

// leaveIfEmpty makes a server standalone that has no data in the NATS cluster, as after a repair. The last server
// could never elect a leader without them.
func (d dirs) leaveIfEmpty() error {
	if _, err := os.Stat(filepath.Join(d.clustered(), server.JetStreamStoreDir)); !errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return os.RemoveAll(d.clustered())
}

// HasStandaloneStreams reports whether the standalone server with this folder has ever had JetStream on.
func HasStandaloneStreams(storeDir string) bool { return dirs(storeDir).hasStandaloneStreams() }

// hasStandaloneStreams reports whether the server has streams that are not in the NATS cluster.
func (d dirs) hasStandaloneStreams() bool {
	_, err := os.Stat(d.standalone())
	return !errors.Is(err, os.ErrNotExist)
}

// removeStandalone deletes the streams of the standalone server. A kill leaves all of them or none.
func (d dirs) removeStandalone() error {
	moved := filepath.Join(string(d), "moved")
	return errors.Join(os.RemoveAll(moved), os.Rename(d.standalone(), moved), os.RemoveAll(moved))
}

// removeCopy deletes this server's copy of a consumer, of a stream's messages, or without a stream all its data in the NATS
// cluster. The raft log goes first, because nats-server would trust a log whose data are gone.
func (d dirs) removeCopy(group, account, stream, consumer string) error {
	root := filepath.Join(d.clustered(), server.JetStreamStoreDir)
	streamDir := filepath.Join(root, account, "streams", stream)
	data := root
	switch {
	case consumer != "":
		data = filepath.Join(streamDir, "obs", consumer)
	case stream != "":
		data = filepath.Join(streamDir, "msgs")
	}
	if group != "" {
		if err := os.RemoveAll(filepath.Join(root, server.DEFAULT_SYSTEM_ACCOUNT, "_js_", group)); err != nil {
			return err
		}
	}
	return os.RemoveAll(data)
}
