package store

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/highwayhash"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// The names of nats-server's files and folders.
const (
	metaFile  = server.JetStreamMetaFile
	sumFile   = server.JetStreamMetaFileSum
	keyFile   = server.JetStreamMetaFileKey
	stateFile = "o.dat"    // the place of a consumer
	indexFile = "index.db" // beside the blocks; nats-server rebuilds it from them

	metaGroup = "_meta_" // the raft group with the list of streams and consumers

	messagesDir = "msgs"
	purgedDir   = "__new_msgs__" // replaces messagesDir at the end of a purge
)

type kind int

const (
	stream kind = iota
	consumer
	group // the raft log of a stream, of a consumer, or of the list of both
)

// asset is a folder with its own metadata and key.
type asset struct {
	kind   kind
	dir    string
	owner  string // from which its keys are derived: the account, or the name of a raft group
	stream string // of a consumer
	name   string
}

// listAssets returns the assets in the folder of one server. A stream precedes its consumers.
func listAssets(root string) (assets []asset, err error) {
	each := func(dir string, add func(dir, name string)) {
		entries, problem := os.ReadDir(dir)
		err = errors.Join(err, unlessMissing(problem))
		for _, e := range entries {
			if e.IsDir() && !strings.HasPrefix(e.Name(), ".") { // a dot marks what nats-server is deleting
				add(filepath.Join(dir, e.Name()), e.Name())
			}
		}
	}
	each(root, func(dir, account string) {
		each(filepath.Join(dir, "streams"), func(dir, streamName string) {
			assets = append(assets, asset{kind: stream, dir: dir, owner: account, name: streamName})
			each(filepath.Join(dir, "obs"), func(dir, name string) {
				assets = append(assets, asset{kind: consumer, dir: dir, owner: account, stream: streamName, name: name})
			})
		})
		each(filepath.Join(dir, "_js_"), func(dir, name string) {
			assets = append(assets, asset{kind: group, dir: dir, owner: name, name: name})
		})
	})
	return assets, err
}

func (a asset) file(name string) string { return filepath.Join(a.dir, name) }

// fullName returns the name of an asset, and for a consumer that of its stream and a separator before it.
func (a asset) fullName(separator string) string {
	if a.kind == consumer {
		return a.stream + separator + a.name
	}
	return a.name
}

// key returns the key of the metadata, the index and a consumer's place.
func (a asset) key() storedKey { return storedKey{a.file(keyFile), a.owner + a.fullName(".")} }

// sum returns the checksum of the stored bytes of the metadata or the index.
func (a asset) sum(stored []byte) []byte {
	h := newHash(a.fullName("/"))
	h.Write(stored)
	return h.Sum(nil)
}

// metaSum returns the content of sumFile for that of metaFile.
func (a asset) metaSum(stored []byte) []byte { return hex.AppendEncode(nil, a.sum(stored)) }

// messages returns the folder of the blocks. After an interrupted purge, that is the one which nats-server will keep.
func (a asset) messages() string {
	entries, _ := os.ReadDir(a.file(purgedDir)) // it is almost always missing
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return filepath.Ext(e.Name()) == ".blk" }) {
		return a.file(purgedDir)
	}
	return a.file(messagesDir)
}

// blocks returns the files with the messages of a stream or the entries of a raft log, the oldest first.
func (a asset) blocks() (blocks []block, err error) {
	dir := a.messages()
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		name, isBlock := strings.CutSuffix(e.Name(), ".blk")
		if number, err := strconv.Atoi(name); isBlock && err == nil {
			blocks = append(blocks, block{asset: a, dir: dir, number: number})
		}
	}
	slices.SortFunc(blocks, func(a, b block) int { return a.number - b.number })
	return blocks, unlessMissing(err)
}

// newHash returns nats-server's checksum for the files of something with this name.
func newHash(name string) hash.Hash {
	key := sha256.Sum256([]byte(name))
	h, _ := highwayhash.New64(key[:]) // fails only for a key of another length
	return h
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// writeFile replaces a file, and creates its folder if that is missing. After a crash the file is the old or the new one.
func writeFile(name string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(name+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := durable.Finish(f, err); err != nil {
		return err
	}
	return os.Rename(f.Name(), name)
}
