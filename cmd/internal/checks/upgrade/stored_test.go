//go:build upgrade

package upgrade

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// sample describes a data directory, a backup or a bucket in the archive of a release. Its file is NAME.json, beside NAME.
type sample struct {
	Level     int // of the features that the clients have used
	Written   time.Time
	Settings  []string
	Encrypted bool // with the file "key" of the archive
	Restore   bool // it is a backup or a bucket
	Rules     bool // it has storedRules and full histories, and nothing else

	Workers []*stoppedWorker // it has their full streams, and nothing else

	Consumers map[string]string // the accounts of the durable consumers, by consumer
	Tokens    map[string]string
	Lock      []byte // the key that etcd's Lock has returned

	// What the release has answered, after it has opened a copy of the sample.
	Reads, Messages, Writes answers
}

// storedCorrections has the accepted differences from the answers of the releases. Each of them must occur.
var storedCorrections = []struct {
	releases, sample string // patterns
	questions        []string
	was, now         string
	corrects         string // the wrong result or the hole
}{
	{"0.4.0", "rules", []string{"team:never-joe: joe sets"}, "refused", "failed", "a team's rule could test guesses of passwords"},
	{"0.4.0", "rules", []string{"team:never-joe: forger sets"}, "accepted", "failed", "a team's rule could test guesses of passwords"},
	{"0.4.0", "rules", []string{"large: value 3"}, "accepted", "refused", "two different integers were rounded, and then equal"},
	{"0.5.0", "rules", []string{"only-ci: ci *"}, "refused", "accepted", "the rule refused the only login that it allows"},
	{"0.5.0", "rules", []string{
		"never-ci: ci *", "schema-and-check: ci *", "in-old: ci sets", "in-params: ci *", "in-tree: ci *", "in-tree: joe sets",
		"module: ci sets", "module: ci grants ci", "module: ci grants forger", "module: plain grants ci",
	}, "accepted", "refused", "the rule accepted a login that it forbids"},
	{"0.5.0", "rules", []string{"team:never-joe: joe sets", "team:never-joe: forger sets"},
		"accepted", "failed", "the rule accepted a login that it forbids, and may not tell it from others of its name"},
}

func archiveOf(release string) string {
	return filepath.Join("testdata", "stored", release+".tar.zst")
}

// This version opens what each release has stored, and gives the answers that the release gave. The reads are repeated after
// the confirmation of the upgrade. With the flag -store, the test lets a release write its archive instead.
func TestStoredData(t *testing.T) {
	t.Parallel()
	list, err := os.ReadFile(filepath.Join(sourceOfToday, ".ci", "releases"))
	must(t, err)
	for line := range strings.Lines(string(list)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		release := strings.Fields(line)[1]
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			if *storing {
				storeRelease(t, archiveOf(release))
				return
			}
			dir := unpack(t, archiveOf(release))
			files, _ := filepath.Glob(filepath.Join(dir, "*.json")) // the pattern is valid
			if len(files) == 0 {
				t.Fatal("the archive has no sample")
			}
			for _, file := range files {
				name := strings.TrimSuffix(filepath.Base(file), ".json")
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					checkSample(t, release, dir, name)
				})
			}
		})
	}
}

func checkSample(t *testing.T, release, dir, name string) {
	text, err := os.ReadFile(filepath.Join(dir, name+".json"))
	must(t, err)
	var want sample
	must(t, json.Unmarshal(text, &want))
	want.correct(t, release, name)
	if time.Since(want.Written) > access.MaxTTL*time.Millisecond-24*time.Hour {
		maps.DeleteFunc(want.Reads, func(question, _ string) bool { return strings.HasPrefix(question, expiring) })
	}
	s := want.open(t, thisVersion(t), dir, name)
	if want.Workers != nil {
		checkFullStreams(s, want.Workers)
		return
	}
	want.Reads.compare(t, "before the confirmation", want.undoAdditions(want.read(s)))
	want.Messages.compare(t, "NATS", want.consume(s))
	s.command(s.version, "member", "upgrade")
	want.Reads.compare(t, "after the confirmation", want.undoAdditions(want.read(s)))
	want.Writes.compare(t, "writes", want.write(s))
}

// open moves a sample to a new server or restores it there, and starts that server.
func (d *sample) open(t *testing.T, v *version, dir, name string) *server {
	s, stored := newEtcdServer(t, "n1"), filepath.Join(dir, name)
	if d.Level < 3 {
		s.settings = nil
	}
	s.settings = append(s.settings, d.Settings...)
	restore := []string{stored, "--data", s.Dir, "--members", "n1=" + s.Peer}
	if key := filepath.Join(dir, "key"); d.Encrypted {
		s.settings, restore = append(s.settings, "--data.key_file="+key), append(restore, "--key-file", key)
	}
	if d.Restore {
		s.command(v, restoreCommand(restore...)...)
	} else {
		must(t, os.Rename(stored, s.Dir))
	}
	s.start(v)
	return s
}

// correct applies the accepted differences to the answers of the release.
func (d *sample) correct(t *testing.T, release, name string) {
	matches := func(pattern, text string) bool {
		matches, err := path.Match(pattern, text)
		must(t, err)
		return matches
	}
	for _, c := range storedCorrections {
		if !matches(c.releases, release) || !matches(c.sample, name) {
			continue
		}
		for _, pattern := range c.questions {
			found := false
			for _, given := range []answers{d.Reads, d.Messages, d.Writes} {
				for question, answer := range given {
					if matches(pattern, question) && answer == c.was {
						given[question], found = c.now, true
					}
				}
			}
			if !found {
				t.Errorf("%s: the release has not answered %q, so it is not true that %s", pattern, c.was, c.corrects)
			}
		}
	}
}

// undoAdditions takes back the two changes of nodes that the upgrade notes describe. Level 8 adds the key
// level7_reads to rules, and level 5 adds the permissions of a rule's author to its record. It also takes back the times that
// a leader notes in the nodes of leases after its first 10 s. All else must stay the same.
func (d *sample) undoAdditions(got answers) answers {
	for question, answer := range got {
		var added []string
		switch {
		case strings.HasPrefix(question, "node "+sdk.LeasesRoot) && notesTime(d.Reads[question], answer):
			got[question] = d.Reads[question]
			continue
		case strings.HasPrefix(question, "node /grove/validators/") && d.Level < 8:
			added = []string{"level7_reads"}
		case strings.HasPrefix(question, "node /zookeeper/validators/") && d.Level < 5:
			added = []string{"fixed", "admin", "grants"}
		default:
			continue
		}
		if was, version := withoutKeys(d.Reads[question], added); was != "" {
			if now, later := withoutKeys(answer, added); now == was && later == version+1 {
				got[question] = d.Reads[question]
			}
		}
	}
	return got
}

// notesTime reports whether two descriptions of a node differ only by later writes of a number.
func notesTime(was, now string) bool {
	var before, after sdk.Stat
	var oldACL, newACL json.RawMessage
	var data []byte
	if json.Unmarshal([]byte(was), &[]any{&before, &oldACL}) != nil || json.Unmarshal([]byte(now), &[]any{&after, &newACL, &data}) != nil {
		return false
	}
	_, err := strconv.ParseUint(string(data), 10, 64)
	written := after.Version > before.Version
	after.Version, after.Mzxid, after.Mtime, after.DataLength = before.Version, before.Mzxid, before.Mtime, before.DataLength
	return err == nil && written && after == before && bytes.Equal(oldACL, newACL)
}

// withoutKeys describes a node without some keys of its data, and without the fields that a write changes. The description is
// empty unless the data is a JSON object.
func withoutKeys(node string, keys []string) (description string, version int32) {
	var stat sdk.Stat
	var acl json.RawMessage
	var data []byte
	var object map[string]json.RawMessage
	if json.Unmarshal([]byte(node), &[]any{&stat, &acl, &data}) != nil || json.Unmarshal(data, &object) != nil {
		return "", 0
	}
	maps.DeleteFunc(object, func(key string, _ json.RawMessage) bool { return slices.Contains(keys, key) })
	version, stat.Version, stat.Mzxid, stat.Mtime, stat.DataLength = stat.Version, 0, 0, 0, 0
	return fmt.Sprintf("%v %s %s", stat, acl, object), version
}

// compare reports the first answers that differ. A question that the release was not asked can have any answer.
func (want answers) compare(t *testing.T, when string, got answers) {
	t.Helper()
	different := slices.DeleteFunc(slices.Sorted(maps.Keys(want)), func(question string) bool { return got[question] == want[question] })
	for _, question := range different[:min(len(different), 10)] {
		t.Errorf("%s, %d answers differ: %s:\ngot  %.500s\nwant %.500s", when, len(different), question, got[question], want[question])
	}
}

// unpack returns a new directory with the files of an archive.
func unpack(t *testing.T, archive string) string {
	packed, err := os.ReadFile(archive)
	if err != nil {
		t.Fatalf("%v: run .ci/upgrade archive", err)
	}
	decoder, err := zstd.NewReader(bytes.NewReader(packed))
	must(t, err)
	defer decoder.Close()
	dir, files := t.TempDir(), tar.NewReader(decoder)
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		must(t, err)
		name := filepath.Join(dir, header.Name)
		if header.Typeflag == tar.TypeDir {
			must(t, os.MkdirAll(name, 0o700))
			continue
		}
		must(t, writeSparse(name, files, header.Size))
	}
}

// writeSparse leaves holes for the zeros of a file, because the files of the log are preallocated.
func writeSparse(name string, content io.Reader, size int64) error {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	block, zeros := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); at < size && err == nil; at += int64(len(block)) {
		block = block[:min(int64(len(block)), size-at)]
		if _, err = io.ReadFull(content, block); err == nil && !bytes.Equal(block, zeros[:len(block)]) {
			_, err = file.WriteAt(block, at)
		}
	}
	return errors.Join(err, file.Truncate(size), file.Close())
}
