package doctor

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
)

// Encryption holds what a server says about its encryption at rest.
type Encryption struct {
	Key string `json:"key,omitempty"` // the ID of the key that encrypts; empty for none

	OthersHaveAccess bool `json:"others_have_access,omitempty"` // to data.key_file
	InDataFolder     bool `json:"in_data_folder,omitempty"`     // the data folder contains data.key_file
}

// ExamineKeyFile returns the Encryption of a server with a key, a key file and a data folder. Key and file may be empty.
func ExamineKeyFile(key, file, dataDir string) Encryption {
	e := Encryption{Key: key}
	if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
		// The group may read: that is how a package or Kubernetes gives a file to the server's user.
		e.OthersHaveAccess = info.Mode().Perm()&0o007 != 0 && runtime.GOOS != "windows"
		e.InDataFolder = isInside(file, dataDir)
	}
	return e
}

// isInside reports whether a file is below a folder, whichever symbolic links lead to them.
func isInside(file, dir string) bool {
	folder, err := os.Stat(dir)
	if err == nil {
		file, err = filepath.Abs(file)
	}
	if err == nil {
		file, err = filepath.EvalSymlinks(file)
	}
	for ; err == nil && file != filepath.Dir(file); file = filepath.Dir(file) {
		if parent, err := os.Stat(filepath.Dir(file)); err == nil && os.SameFile(parent, folder) {
			return true
		}
	}
	return false
}

// warn reports the faults of the key file. Each text begins with prefix.
func (e Encryption) warn(found *Findings, prefix string) {
	if e.OthersHaveAccess {
		found.warn("encryption", "chmod o= on that file", "%sother users of the machine have access to data.key_file", prefix)
	}
	if e.InDataFolder {
		found.warn("encryption", "move it to another disk", "%sdata.key_file is in the data directory, so every copy of the data has the key", prefix)
	}
}

// checkKeys loads the keys of a configuration as a server would. It returns nil if there are none.
func checkKeys(ctx context.Context, found *Findings, cfg *config.Config) *datakey.Keyring {
	keys, err := cfg.Keys.Load(ctx)
	if err != nil {
		found.fail("encryption", "grove manual encryption", "%s: %w", cfg.Keys.Setting(), err)
		return nil
	}
	ExamineKeyFile(keys.KeyID(), cfg.Keys.File, cfg.DataDir).warn(found, "")
	if keys.KeyID() != "" {
		found.okIfNone("encryption", "key %s encrypts", keys.KeyID())
	}
	return keys
}

// folderKeys returns the keys that the environment or a configuration file names.
func folderKeys(found *Findings, configFile string) (keys backupkey.Keys) {
	source, err := config.LoadKeySource(configFile, os.Environ())
	if err == nil {
		keys.Ring, err = source.Load(context.Background())
	}
	if err != nil && configFile == "" { // otherwise CheckConfig has reported it
		found.fail("encryption", "grove manual encryption", "%s: %w", source.Setting(), err)
	}
	return keys
}

// checkEncryption names the key of each member, and warns if only some members encrypt.
func checkEncryption(found *Findings, probes []Probe) {
	var encrypting, others []string
	for i := range probes {
		p := &probes[i]
		p.Encryption.warn(found, p.ID+": ")
		switch {
		case p.Encryption.Key != "":
			encrypting = append(encrypting, p.ID+" with key "+p.Encryption.Key)
		case p.Error == "":
			others = append(others, p.ID)
		}
	}
	if len(encrypting) == 0 {
		return
	}
	if len(others) > 0 {
		found.warn("encryption", "grove manual encryption", "some members encrypt their data, but not %s", strings.Join(others, ", "))
	}
	found.okIfNone("encryption", "the members encrypt their data: %s", strings.Join(encrypting, ", "))
}
