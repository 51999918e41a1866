package store

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"
)

// warningTime is how long [Store.Warning] names a repair.
const warningTime = time.Hour

// Config describes the files of an embedded server.
type Config struct {
	Roots []string // the folders named jetstream, standalone and in a NATS cluster; they may be missing
	Keys  Keys

	Stream       string // the name of the stream of changes
	StreamConfig []byte // its configuration as JSON, which replaces a damaged one

	SignerKey  string        // the file with the key of the publisher's signatures
	ScrubPause time.Duration // before each pass of [Store.Scrub]

	// OweGap notes that the subscribers of an account's stream may have missed a message. After Scrub has found damage, Prepare
	// calls it before it repairs a block of that stream. It may be nil.
	OweGap func(account string) error
}

// Store looks after the files of an embedded server, across its restarts. Prepare, Scrub and KeepSpares must not
// run at the same time. Any goroutine may call the other methods.
type Store struct {
	config  Config
	suspect chan string // passes a shortened block to Scrub

	mu         sync.Mutex           // guards the fields below
	shortened  map[string]bool      // see Shortened
	ranDamaged bool                 // Scrub has found damage since the last Prepare
	cuts       map[string]time.Time // see WasCut
	damaged    int64
	latest     string // describes the last repair
	repaired   time.Time
}

// New returns a Store. It touches no file.
func New(c Config) *Store {
	return &Store{config: c, suspect: make(chan string, 1), shortened: map[string]bool{}, cuts: map[string]time.Time{}}
}

// Prepare makes the files fit for a server with the current key. No server may be using them.
func (s *Store) Prepare(log *slog.Logger) error {
	keys, report := s.config.Keys, s.reporter(log)
	for _, root := range s.config.Roots {
		if err := finishConversion(root); err != nil {
			return err
		}
		if err := keys.checkKey(root); err != nil {
			return err
		}
	}
	for _, root := range s.config.Roots {
		if err := removeEmptyAccounts(root); err != nil {
			return err
		}
		if err := keys.restoreSpares(root, report); err != nil {
			return err
		}
		if err := s.repairAll(root, report, log); err != nil {
			return err
		}
		converted, err := keys.convert(root)
		if err != nil {
			return fmt.Errorf("the files keep their former key: %w", err)
		}
		if converted {
			log.Info("the NATS store is converted to the present data key", "folder", root, "encrypted", keys.Current != "")
		}
	}
	s.mu.Lock()
	clear(s.shortened)
	s.ranDamaged = false
	s.mu.Unlock()
	return s.CheckSignerKey(log)
}

// CheckSignerKey restores a damaged [Config.SignerKey], without which the publisher would repeat all changes. It gives a
// new key its spare copy.
func (s *Store) CheckSignerKey(log *slog.Logger) error {
	return checkConstant(s.config.SignerKey, s.reporter(log))
}

func (s *Store) repairAll(root string, report func(file, done string), log *slog.Logger) error {
	assets, err := listAssets(root)
	if err != nil {
		return err
	}
	r := repairer{Config: s.config, root: root, assets: assets}
	for _, a := range assets {
		faults, err := s.checker().check(a)
		if err != nil {
			return err
		}
		if len(faults) == 0 && a.kind == consumer {
			if err := distrustPlace(a); err != nil {
				return err
			}
		}
		for _, f := range faults {
			if err := s.oweGap(f); err != nil {
				log.Warn("subscribers may have missed a damaged message, and get no gap", "error", err)
			}
			if _, err := os.Stat(f.file); err != nil { // an earlier repair has removed it
				continue
			}
			done, err := r.repair(f)
			if err != nil {
				return fmt.Errorf("%s is damaged, and the repair has failed: %w", f.file, err)
			}
			if done != unfinished {
				report(f.file, done)
				s.noteCut(f)
			}
		}
	}
	return nil
}

// oweGap calls Config.OweGap if the server has run with a fault in its changes. Scrub has only named the first such stream.
func (s *Store) oweGap(f fault) error {
	s.mu.Lock()
	ranDamaged := s.ranDamaged
	s.mu.Unlock()
	account, skipped := SkippedIn(s.damage(f.file, f.part == inBlock))
	if !ranDamaged || !skipped || f.torn || s.config.OweGap == nil {
		return nil
	}
	return s.config.OweGap(account)
}

// KeepSpares copies the small files of a server that has stopped, so that Prepare can restore them.
func (s *Store) KeepSpares() (err error) {
	for _, root := range s.config.Roots {
		err = errors.Join(err, keepSpares(root))
	}
	return err
}

// reporter returns a function that logs and counts a damaged file.
func (s *Store) reporter(log *slog.Logger) func(file, done string) {
	return func(file, done string) {
		log.Warn("a file of the NATS store was damaged: "+done, "file", file)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.damaged++
		s.latest, s.repaired = fmt.Sprintf("check the disk, %s was damaged: %s", file, done), time.Now()
	}
}

// Damaged returns how many damaged files Prepare has found.
func (s *Store) Damaged() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.damaged
}

// Warning describes the last repair for an hour, and is "" otherwise.
func (s *Store) Warning() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.repaired) > warningTime {
		return ""
	}
	return s.latest
}

// noteCut records the repair of a fault, if that has removed messages from a stream of changes.
func (s *Store) noteCut(f fault) {
	if f.part == inBlock && f.asset.kind == stream && f.asset.name == s.config.Stream {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.cuts[f.asset.owner] = time.Now()
	}
}

// WasCut reports whether a repair has removed messages from this copy of an account's stream within the last hour.
func (s *Store) WasCut(account string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.cuts[account]) <= warningTime
}
