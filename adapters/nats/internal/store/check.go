package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
)

// part says which part of an asset is damaged.
type part int

const (
	inMeta    part = iota // its configuration, or the key of that
	inMetaSum             // only the checksum of its configuration
	inState               // the place of a consumer
	inBlock
	inSnapshot // of a raft group
)

// fault describes the first damage in a part of an asset.
type fault struct {
	asset asset
	part  part
	file  string
	block block // for inBlock
	at    int   // for inBlock: the bytes before the damage
	torn  bool  // a crash has cut a write off, which is no damage
}

// checker finds the faults of assets. It changes no file.
type checker struct {
	keys      Keys
	shortened map[string]bool       // the blocks that nats-server has cut at a damaged record
	pace      func(bytes int) error // is called after each block; may be nil
}

// check returns the faults of an asset.
func (c checker) check(a asset) (faults []fault, err error) {
	for _, find := range []func(asset) (*fault, error){c.checkMeta, c.checkState, c.checkSnapshots, c.checkBlocks} {
		f, err := find(a)
		if err != nil {
			return nil, err
		}
		if f != nil {
			f.asset = a
			faults = append(faults, *f)
		}
	}
	return faults, nil
}

// readSmall returns the content of a small file of an asset and the bytes that the file stores, or errUnreadable.
func (k Keys) readSmall(a asset, name string) (content, stored []byte, err error) {
	if stored, err = os.ReadFile(a.file(name)); err != nil {
		return nil, nil, err
	}
	key, err := k.read(a.key())
	if err == nil {
		content, err = key.open(stored)
	}
	return content, stored, err
}

// checkMeta passes over missing files, because nats-server was then creating or deleting the asset.
func (c checker) checkMeta(a asset) (*fault, error) {
	content, stored, err := c.keys.readSmall(a, metaFile)
	if errors.Is(err, errUnreadable) || err == nil && !json.Valid(content) {
		// nats-server does not sync the first files of a raft group.
		unwritten := len(bytes.Trim(stored, "\x00")) == 0 || c.keys.Current != "" && !a.key().isWritten()
		torn := unwritten && a.kind == group && a.name != metaGroup
		return &fault{part: inMeta, file: a.file(metaFile), torn: torn}, nil
	}
	if err != nil {
		return nil, unlessMissing(err)
	}
	sum, err := os.ReadFile(a.file(sumFile))
	switch want := a.metaSum(stored); {
	case err != nil || bytes.Equal(sum, want):
		return nil, unlessMissing(err)
	case a.kind == consumer && isNewer(a.file(metaFile), a.file(sumFile)): // a crash came between the two writes of an update
		return &fault{part: inMetaSum, file: a.file(sumFile), torn: true}, nil
	case exists(a.key().file) || len(sum) != len(want) || resemble(sum, want): // decryption has authenticated the file
		return &fault{part: inMetaSum, file: a.file(sumFile)}, nil
	}
	return &fault{part: inMeta, file: a.file(metaFile)}, nil
}

// isNewer reports whether a file was written later than another one. Damage does not change that time.
func isNewer(name, other string) bool {
	a, err := os.Stat(name)
	b, otherErr := os.Stat(other)
	return err == nil && otherErr == nil && a.ModTime().After(b.ModTime())
}

// resemble reports whether two checksums of one length agree in most digits. Those of different data do not.
func resemble(a, b []byte) bool {
	same := 0
	for i := range a {
		if a[i] == b[i] {
			same++
		}
	}
	return 4*same >= 3*len(a)
}

func (c checker) checkState(a asset) (*fault, error) {
	if a.kind != consumer {
		return nil, nil
	}
	content, stored, err := c.keys.readSmall(a, stateFile)
	if err != nil && !errors.Is(err, errUnreadable) {
		return nil, unlessMissing(err)
	}
	if _, ok := parsePlace(content); !ok && len(stored) > 0 { // nats-server takes an empty file as the start of the stream
		return &fault{part: inState, file: a.file(stateFile)}, nil
	}
	return nil, nil
}

func (c checker) checkSnapshots(a asset) (*fault, error) {
	entries, err := os.ReadDir(a.file("snapshots"))
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".tmp" {
			continue
		}
		file := filepath.Join(a.file("snapshots"), e.Name())
		stored, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if _, ok := a.cutSum(stored); !ok {
			return &fault{part: inSnapshot, file: file}, nil
		}
	}
	return nil, unlessMissing(err)
}

// cutSum returns an index or a raft snapshot without the checksum at its end, and reports whether that is right.
func (a asset) cutSum(stored []byte) (rest []byte, ok bool) {
	end := max(0, len(stored)-sumBytes)
	return stored[:end], bytes.Equal(stored[end:], a.sum(stored[:end]))
}

func (c checker) checkBlocks(a asset) (*fault, error) {
	blocks, err := a.blocks()
	for i, b := range blocks {
		s, err := b.scan(c.keys)
		if errors.Is(err, os.ErrNotExist) { // the running server has dropped old messages
			continue
		}
		if err == nil && c.pace != nil {
			err = c.pace(s.size)
		}
		if err != nil {
			return nil, err
		}
		if s.ok() && !c.shortened[b.file()] {
			continue
		}
		f := &fault{part: inBlock, file: b.file(), block: b, at: s.good, torn: s.torn && i == len(blocks)-1}
		if s.badKey {
			f.file = b.key().file
		}
		return f, nil
	}
	return nil, err
}
