package store

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// These texts tell the log what a repair has done.
const (
	restored   = "it is restored from its spare copy"
	rewritten  = "it is written again"
	refetched  = "the member fetches this copy from the other members"
	cutOff     = "the stream ends before the damage, and Grove publishes the later changes again"
	restarted  = "the consumer starts again at the beginning of the stream"
	dropped    = "the consumer is deleted, and its client must create it again"
	recreated  = "the stream is deleted, and Grove fills it again"
	unfinished = "" // a torn write is no damage
)

// repairer removes the faults in the folder of one server, which must not be running.
type repairer struct {
	Config
	root   string
	assets []asset
}

// repair removes a fault, and returns what it has done. If it is interrupted, the next check finds the fault again.
func (r repairer) repair(f fault) (done string, err error) {
	a := f.asset
	switch {
	case f.torn && f.part == inMeta:
		return unfinished, os.RemoveAll(a.dir)
	case f.torn && f.part == inBlock:
		return unfinished, f.block.cut(f.at)
	case f.part == inMetaSum:
		stored, err := os.ReadFile(a.file(metaFile))
		if err != nil {
			return "", err
		}
		if done = rewritten; f.torn {
			done = unfinished
		}
		return done, writeFile(a.file(sumFile), a.metaSum(stored))
	case a.kind == group:
		return refetched, r.removeCopy(r.subjectOf(a), false)
	case len(r.groupsOf(a.subject(), false)) > 0:
		return refetched, r.removeCopy(a.subject(), f.part == inMeta)
	case f.part == inBlock:
		return cutOff, cutStream(f.block, f.at)
	case f.part == inState:
		key, err := r.Keys.read(a.key())
		if err != nil {
			return "", err
		}
		return restarted, writeFile(a.file(stateFile), key.seal(place{}.encode()))
	case a.kind == consumer:
		return dropped, os.RemoveAll(a.dir)
	case a.name == r.Stream:
		if err := unlessMissing(os.Remove(filepath.Join(a.messages(), indexFile))); err != nil { // it has the old key
			return "", err
		}
		_, err := r.Keys.writeMeta(a, r.StreamConfig)
		return rewritten, err
	}
	return recreated, os.RemoveAll(a.dir)
}

// cutStream removes the messages of a stream from a place in a block on. At its start, nats-server moves the consumers back
// that are beyond the stream's end.
func cutStream(from block, at int) error {
	if err := unlessMissing(os.Remove(filepath.Join(from.dir, indexFile))); err != nil {
		return err
	}
	blocks, err := from.asset.blocks()
	for _, b := range slices.Backward(blocks) {
		if b.number > from.number && err == nil {
			err = b.remove()
		}
	}
	if err == nil {
		err = durable.SyncDir(from.dir) // the damage must outlast the later blocks
	}
	if err != nil {
		return err
	}
	return from.cut(at)
}

// writeMeta writes the configuration of an asset with a new key, which it returns.
func (k Keys) writeMeta(a asset, content []byte) (fileKey, error) {
	key, err := k.create(a.key())
	if err != nil {
		return fileKey{}, err
	}
	stored := key.seal(content)
	return key, errors.Join(writeFile(a.file(metaFile), stored), writeFile(a.file(sumFile), a.metaSum(stored)))
}

// subject names what a raft group replicates: a stream, one of its consumers, or with the zero value all that a server has.
type subject struct {
	Account  string `json:"account"`
	Stream   string `json:"stream"`
	Consumer string `json:"consumer"`
}

// subjectOf returns what a raft group replicates. If its metadata do not tell, it returns the zero value.
func (r repairer) subjectOf(g asset) subject {
	var config struct {
		Metadata subject `json:"metadata"`
	}
	if f, err := (checker{keys: r.Keys}).checkMeta(g); err != nil || f != nil && f.part == inMeta {
		return subject{}
	}
	content, _, err := r.Keys.readSmall(g, metaFile)
	if err != nil || json.Unmarshal(content, &config) != nil || config.Metadata.Stream == "" {
		return subject{}
	}
	return config.Metadata
}

// groupsOf returns the raft groups that replicate something, and with consumers also those of a stream's consumers.
func (r repairer) groupsOf(of subject, consumers bool) (groups []asset) {
	for _, g := range r.assets {
		if g.kind != group {
			continue
		}
		if s := r.subjectOf(g); s == of || consumers && of.Consumer == "" && s.Account == of.Account && s.Stream == of.Stream {
			groups = append(groups, g)
		}
	}
	return groups
}

// removeCopy deletes this server's copy of something that is replicated. A stream keeps its configuration and its consumers,
// unless whole is set. The raft logs go first, because nats-server would trust a log whose data are gone.
func (r repairer) removeCopy(of subject, whole bool) error {
	if of == (subject{}) {
		return discard(r.root)
	}
	var doomed []string
	for _, g := range r.groupsOf(of, whole) {
		doomed = append(doomed, g.dir)
	}
	for _, a := range r.assets {
		switch {
		case a.kind == group || a.subject() != of:
		case a.kind == stream && !whole:
			doomed = append(doomed, a.file(purgedDir), a.file(messagesDir))
		default:
			doomed = append(doomed, a.dir)
		}
	}
	for _, dir := range doomed {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
	}
	return nil
}

// subject returns the names of a stream or a consumer.
func (a asset) subject() subject {
	if a.kind == consumer {
		return subject{a.owner, a.stream, a.name}
	}
	return subject{Account: a.owner, Stream: a.name}
}

// removeEmptyAccounts deletes the directories of the stream accounts that have no stream. A server would open each of them.
func removeEmptyAccounts(root string) error {
	entries, err := os.ReadDir(root)
	for _, e := range entries {
		dir := filepath.Join(root, e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), jsapi.StreamAccountPrefix) {
			continue
		}
		streams, problem := os.ReadDir(filepath.Join(dir, "streams"))
		if len(streams) == 0 && unlessMissing(problem) == nil {
			err = errors.Join(err, os.RemoveAll(dir))
		}
	}
	return unlessMissing(err)
}

// discard deletes the folder of a server in one step.
func discard(root string) error {
	if err := os.Rename(root, root+oldSuffix); err != nil {
		return err
	}
	return os.RemoveAll(root + oldSuffix)
}
