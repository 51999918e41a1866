package coretest

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
)

// This file has the faults that change stored bytes.

// scrubInterval is how often a node of the simulation reads its files.
const scrubInterval = 3 * time.Second

// damagedFiles are the kinds of files that get damage. The log is there three times, because it has the most kinds of
// bytes.
var damagedFiles = []string{
	"wal/*.wal", "wal/*.wal", "wal/*.wal", "wal/wal-meta.db", "wal/wal-meta.copy", "wal/wal-end",
	"snapshots/*/state.bin", "snapshots/*/meta.json", "cluster.id", "node.id",
}

// flipBit changes a bit of a file. A second call repairs it.
func (s *script) flipBit(name string, at int, bit byte) {
	file, err := os.OpenFile(name, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) { // the node has deleted it
		return
	}
	must(s.t, err)
	b := make([]byte, 1)
	switch _, err = file.ReadAt(b, int64(at)); {
	case err == nil:
		b[0] ^= bit
		_, err = file.WriteAt(b, int64(at))
	case errors.Is(err, io.EOF): // the node has only begun the file
		err = nil
	}
	must(s.t, err, file.Close())
}

// damage changes a bit in the used part of a random file of a node, and returns the function that repairs it.
func (s *script) damage(i int) (undo func()) {
	s.ledger.damages(s.Name(i))
	for _, kind := range s.rand.Perm(len(damagedFiles)) {
		names, _ := filepath.Glob(filepath.Join(s.seat(i).dir, damagedFiles[kind])) // the pattern is right
		if len(names) == 0 {
			continue
		}
		name := names[s.rand.IntN(len(names))]
		data, _ := os.ReadFile(name) // a running node may have deleted it
		if used := len(bytes.TrimRight(data, "\x00")); used > 0 {
			at, bit := s.rand.IntN(used), byte(1)<<s.rand.IntN(8)
			s.note("byte %d of %s changes", at, strings.TrimPrefix(name, s.dir))
			s.flipBit(name, at, bit)
			file := strings.TrimPrefix(name, s.seat(i).dir) // a crash gives the node a copy of its folder
			return func() { s.flipBit(s.seat(i).dir+file, at, bit) }
		}
	}
	return func() {}
}

// startDamaged starts a node with a damaged folder. If no other member has the lost entries, the node refuses. It must have
// left its folder as it was, so the script repairs the bytes and starts it again.
func (s *script) startDamaged(i int, undo func()) {
	giveUp := make(chan struct{})
	defer time.AfterFunc(3*time.Second, func() { close(giveUp) }).Stop()
	s.seat(i).giveUp = giveUp
	err := s.start(s.seat(i))
	s.seat(i).giveUp = nil
	if _, refused := errors.AsType[*disk.Loss](err); !refused {
		must(s.t, err)
		return
	}
	s.note("%s refuses to start", s.Name(i))
	undo()
	s.ledger.damages("")
	s.Start(i)
}

// awaitRepair waits until a node knows of no more damage. The next fault may take the only other copy.
func (s *script) awaitRepair(i int) {
	s.Heal()
	for end := time.Now().Add(time.Minute); len(s.Node(i).Integrity().Unrepaired) > 0; s.sleep(0, 100*time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("%s does not repair its folder: %q", s.Name(i), s.Node(i).Integrity().Unrepaired)
		}
	}
}

func (s *script) damageStopped(i int) {
	s.Crash(i)
	s.startDamaged(i, s.damage(i))
	s.awaitRepair(i)
}

// damageRunning changes a byte under a node, mostly while another one falls behind and then needs old entries. The node is
// restarted afterwards, because it may have asked for that, and must find its folder in order.
func (s *script) damageRunning(i int) {
	if len(s.voters) > 2 {
		s.separate(s.Cut, s.others(i)[0])
		s.sleep(0, time.Second)
	}
	undo := s.damage(i)
	s.Heal()
	s.sleep(0, 2*scrubInterval)
	s.Crash(i)
	s.startDamaged(i, undo)
	s.awaitRepair(i)
}

// damageBesideLaggards has a follower lose all its entries, beside as many members as it needs for a majority. These lack
// what the follower has acknowledged. The members that have it are then cut off.
func (s *script) damageBesideLaggards(i int) {
	leader := s.leaderOr(i)
	others := s.others(leader)
	i, behind := others[0], others[1:][:len(s.voters)/2]
	s.separate(s.Cut, behind...)
	s.sleep(200*time.Millisecond, 400*time.Millisecond)
	s.Crash(i)
	s.ledger.damages(s.Name(i))
	names, _ := filepath.Glob(filepath.Join(s.seat(i).dir, "snapshots/*/state.bin")) // the patterns are right
	logs, _ := filepath.Glob(filepath.Join(s.seat(i).dir, "wal/*.wal"))
	ruin := func() {
		for _, name := range append(names, logs[0]) {
			s.flipBit(name, 42, 1)
		}
	}
	ruin()
	s.separate(reversed(s.CutDialed), i)
	s.startDamaged(i, ruin)
	s.Heal()
	s.separate(s.Cut, append(behind, i)...)
	s.sleep(time.Second, 3*time.Second)
	s.awaitRepair(i)
}
