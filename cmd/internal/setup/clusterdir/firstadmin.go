package clusterdir

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/access"
)

// addFirstAdmin gives the superuser a random password, of which the members get only the hashes.
func (f *Folder) addFirstAdmin() error {
	password := rand.Text()
	hash, err := access.HashPassword(Superuser, password, true)
	if err != nil {
		return err
	}
	f.files.put(userPath(Superuser, loginFile), []byte(Superuser+":"+password+"\n"), secretMode)
	f.firstAdmin, err = json.Marshal(core.FirstAdmin{Name: Superuser, Password: *hash})
	return err
}

// readFirstAdmin loads the file of auth.first_admin. In a folder without that file, the superuser is a SASL user.
func (f *Folder) readFirstAdmin() (err error) {
	if f.firstAdmin, err = os.ReadFile(f.files.path(path.Join(authorityDir, firstAdminFile))); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// isAccount reports whether the cluster has the password of a user, and not the file of users.
func (f *Folder) isAccount(name string) bool { return name == Superuser && f.firstAdmin != nil }
