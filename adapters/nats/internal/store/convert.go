package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/sdk/shared/durable"
)

// A conversion fills a new folder beside that of the server, and then exchanges the two. So the server's files all have one
// key at any time, and leftovers such as temporary files go with the old folder.
const (
	newSuffix = ".new"
	oldSuffix = ".old"
)

// clearFiles are the files that nats-server never encrypts, beside the snapshots of a raft group. They have only numbers
// and the names of servers.
var clearFiles = []string{"tav.idx", "peers.idx", "commit.idx", "sources.db", "msgs/thw.db", "msgs/sched.db"}

// survey counts the files of a server by their keys.
type survey struct {
	current, old, clear, unreadable int
}

// survey reads the key of each asset and block.
func (k Keys) survey(root string) (s survey, err error) {
	count := func(stored storedKey, file string) {
		switch key, problem := k.read(stored); {
		case errors.Is(problem, errUnreadable):
			if stored.isWritten() {
				s.unreadable++
			}
		case problem != nil:
			err = errors.Join(err, problem)
		case key.seed == nil:
			if info, err := os.Stat(file); err == nil && info.Size() > 0 {
				s.clear++
			}
		case key.secret == k.Current:
			s.current++
		default:
			s.old++
		}
	}
	assets, err := listAssets(root)
	for _, a := range assets {
		count(a.key(), a.file(metaFile))
		blocks, problem := a.blocks()
		err = errors.Join(err, problem)
		for _, b := range blocks {
			count(b.key(), b.file())
		}
	}
	return s, err
}

// checkKey returns an error if the files of a server are encrypted with an unknown key. If some can be decrypted, the others
// are damaged.
func (k Keys) checkKey(root string) error {
	s, err := k.survey(root)
	switch {
	case err != nil || s.unreadable == 0 || s.current+s.old > 0:
		return err
	case k.Current == "" && len(k.Old) == 0:
		return fmt.Errorf("%s is encrypted, and the server has no data key: set data.key_file or data.key_command", root)
	}
	return fmt.Errorf("%s is encrypted with a key that the server does not have: add that key to the data keys", root)
}

// convert gives all files of a server the current key, and reports whether any had another one.
func (k Keys) convert(root string) (converted bool, err error) {
	s, err := k.survey(root)
	if err != nil || s.old == 0 && (s.clear == 0 || k.Current == "") {
		return false, err
	}
	if err := k.copyAll(root, root+newSuffix); err != nil {
		return false, errors.Join(err, os.RemoveAll(root+newSuffix))
	}
	if err := os.Rename(root, root+oldSuffix); err != nil {
		return false, err
	}
	return true, finishConversion(root)
}

// finishConversion completes the exchange of the folders if it has begun, and otherwise deletes the new one.
func finishConversion(root string) error {
	if !exists(root) && exists(root+oldSuffix) && exists(root+newSuffix) {
		if err := os.Rename(root+newSuffix, root); err != nil {
			return err
		}
		if err := durable.SyncDir(filepath.Dir(root)); err != nil {
			return err
		}
	}
	return errors.Join(os.RemoveAll(root+newSuffix), os.RemoveAll(root+oldSuffix))
}

// copyAll writes the assets of a server to a new folder, with the current key.
func (k Keys) copyAll(root, target string) error {
	assets, err := listAssets(root)
	if err != nil {
		return err
	}
	for _, from := range assets {
		to := from
		to.dir = target + from.dir[len(root):]
		if err := os.MkdirAll(to.dir, 0o700); err != nil {
			return err
		}
		if err := errors.Join(k.copySmallFiles(from, to), k.copyBlocks(from, to), copyClearFiles(from, to)); err != nil {
			return err
		}
	}
	return filepath.WalkDir(target, func(path string, entry os.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		return durable.SyncDir(path)
	})
}

func (k Keys) copySmallFiles(from, to asset) error {
	config, _, err := k.readSmall(from, metaFile)
	if err != nil {
		return unlessMissing(err)
	}
	key, err := k.writeMeta(to, config)
	if err != nil {
		return err
	}
	if from.kind == consumer {
		state, stored, err := k.readSmall(from, stateFile)
		if len(stored) == 0 && (err == nil || errors.Is(err, errUnreadable)) {
			state, err = place{}.encode(), nil
		}
		if err != nil {
			return unlessMissing(err)
		}
		return writeFile(to.file(stateFile), key.seal(state))
	}
	index, ok := k.readIndex(from)
	if !ok { // nats-server rebuilds it
		return nil
	}
	stored := key.seal(index)
	return writeFile(filepath.Join(to.file(messagesDir), indexFile), append(stored, to.sum(stored)...))
}

// readIndex returns the content of an asset's index, if it has an intact one.
func (k Keys) readIndex(a asset) (content []byte, ok bool) {
	stored, _ := os.ReadFile(filepath.Join(a.messages(), indexFile)) // its checksum is wrong after an error
	stored, ok = a.cutSum(stored)
	key, err := k.read(a.key())
	if err == nil {
		content, err = key.open(stored)
	}
	return content, ok && err == nil
}

func (k Keys) copyBlocks(from, to asset) error {
	blocks, err := from.blocks()
	for _, b := range blocks {
		content, err := os.ReadFile(b.file())
		if err != nil {
			return err
		}
		oldKey, err := k.read(b.key())
		if err != nil {
			return fmt.Errorf("%s: %w", b.key().file, err)
		}
		copied := block{asset: to, dir: to.file(messagesDir), number: b.number}
		newKey, err := k.create(copied.key())
		if err != nil {
			return err
		}
		oldKey.xor(content)
		newKey.xor(content)
		if err := writeFile(copied.file(), content); err != nil {
			return err
		}
	}
	return err
}

func copyClearFiles(from, to asset) error {
	names := slices.Clone(clearFiles)
	snapshots, err := os.ReadDir(from.file("snapshots"))
	for _, e := range snapshots {
		names = append(names, filepath.Join("snapshots", e.Name()))
	}
	for _, name := range names {
		content, err := os.ReadFile(from.file(name))
		if err == nil {
			err = writeFile(to.file(name), content)
		}
		if unlessMissing(err) != nil {
			return err
		}
	}
	return unlessMissing(err)
}
