package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// Some small files have no checksum, and others cannot be made again. So a server that stops leaves one file with a copy of
// each, as it is stored: a SHA-256, and a JSON object with the contents by their paths.
//
// Nats-server deletes the folder of that file when it starts. So the copies are never outdated.
const sparesFile = ".snap-staging/spares"

// keepSpares writes the copies for the folder of a server that has stopped.
func keepSpares(root string) error {
	assets, err := listAssets(root)
	if err != nil || len(assets) == 0 {
		return err
	}
	var files []string
	for _, a := range assets {
		snapshots, _ := os.ReadDir(a.file("snapshots")) // only a raft group has the folder
		for _, e := range snapshots {
			files = append(files, filepath.Join(a.file("snapshots"), e.Name()))
		}
		for _, name := range append([]string{metaFile, sumFile, keyFile, stateFile}, clearFiles...) {
			files = append(files, a.file(name))
		}
		blocks, _ := a.blocks() // the next check reports the error
		for _, b := range blocks {
			files = append(files, b.key().file)
		}
	}
	spares := map[string][]byte{}
	for _, file := range files {
		if exists(file + ".tmp") { // nats-server has not waited for this write, which may still replace the file
			continue
		}
		if content, err := os.ReadFile(file); err == nil {
			name, _ := filepath.Rel(root, file) // both paths begin alike
			spares[name] = content
		}
	}
	text, err := json.Marshal(spares)
	if err != nil {
		return err
	}
	return writeSpare(filepath.Join(root, sparesFile), text)
}

// writeSpare writes a file that begins with the SHA-256 of its content.
func writeSpare(file string, content []byte) error {
	sum := sha256.Sum256(content)
	return writeFile(file, append(sum[:], content...))
}

// parseSpare returns the content of what writeSpare has stored, and reports whether it is intact.
func parseSpare(stored []byte) (content []byte, ok bool) {
	content = stored[min(len(stored), sha256.Size):]
	sum := sha256.Sum256(content)
	return content, bytes.HasPrefix(stored, sum[:])
}

// checkConstant compares a file that never changes with its spare copy, and writes the one that is damaged. It makes the
// copy if that is missing, and deletes it if the file is.
func checkConstant(file string, report func(file, done string)) error {
	spareFile := file + ".spare"
	content, err := os.ReadFile(file)
	if err != nil {
		return errors.Join(unlessMissing(err), unlessMissing(os.Remove(spareFile)))
	}
	stored, err := os.ReadFile(spareFile)
	switch spare, ok := parseSpare(stored); {
	case ok && bytes.Equal(spare, content):
		return nil
	case ok:
		report(file, restored)
		return writeFile(file, spare)
	case err == nil:
		report(spareFile, rewritten)
	}
	return writeSpare(spareFile, content)
}

// restoreSpares restores the files that differ from their copies, reports each, and deletes the copies.
func (k Keys) restoreSpares(root string, report func(file, done string)) error {
	file := filepath.Join(root, sparesFile)
	stored, err := os.ReadFile(file)
	if err != nil {
		return unlessMissing(err)
	}
	var spares map[string][]byte
	if text, ok := parseSpare(stored); !ok || json.Unmarshal(text, &spares) != nil {
		report(file, rewritten)
	}
	for _, name := range slices.Sorted(maps.Keys(spares)) {
		if !filepath.IsLocal(name) {
			continue
		}
		file := filepath.Join(root, name)
		if content, err := os.ReadFile(file); err == nil && !bytes.Equal(content, spares[name]) {
			if err := writeFile(file, spares[name]); err != nil {
				return err
			}
			report(file, restored)
		}
	}
	assets, err := listAssets(root)
	if err != nil {
		return err
	}
	for _, a := range assets { // only after a stop is a bad index damaged, because nats-server overwrites it in place
		index := filepath.Join(a.messages(), indexFile)
		if _, ok := k.readIndex(a); !ok && os.Remove(index) == nil {
			report(index, rewritten)
		}
	}
	return os.RemoveAll(filepath.Dir(file))
}
