package clusterdir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// authorities holds the CAs of the members or of the clients. Outside a rotation, both fields have the same CA.
type authorities struct{ old, next *authority.Authority }

// signer returns the CA that issues certificates at a stage.
func (a authorities) signer(stage authority.Stage) *authority.Authority {
	if stage == authority.Issue {
		return a.next
	}
	return a.old
}

// trusted returns the certificates of the CAs, in PEM.
func (a authorities) trusted() []byte {
	return slices.Concat(slices.CompactFunc([][]byte{a.old.CertificatePEM(), a.next.CertificatePEM()}, bytes.Equal)...)
}

// Rotate takes both CAs to a stage of their rotation, or repeats the last stage.
func (f *Folder) Rotate(stage authority.Stage) (err error) {
	if err := stage.CheckAfter(f.stage); err != nil {
		return err
	}
	if stage != f.stage {
		if err := f.checkStageIsWritten(); err != nil {
			return err
		}
	}
	begins := f.stage == authority.Drop
	f.stage = stage
	switch {
	case stage == authority.Trust && begins:
		if f.memberCAs.next, err = authority.New(memberAuthorityName, f.opts.Now); err == nil {
			f.clientCAs.next, err = authority.New(clientAuthorityName, f.opts.Now)
		}
	case stage == authority.Issue:
		err = f.Renew()
	case stage == authority.Drop:
		f.memberCAs.old, f.clientCAs.old = f.memberCAs.next, f.clientCAs.next
	}
	return err
}

// checkStageIsWritten returns an error if a member or a user lacks a file of the last stage, because the command was
// interrupted. The next stage would cut off that member or user.
func (f *Folder) checkStageIsWritten() error {
	if f.stage == authority.Drop {
		return nil
	}
	signers := make(map[string]*authority.Authority) // by file; a CA signs its own certificate too
	add := func(stage authority.Stage, file string, a authorities) {
		if stage == f.stage && f.files.exists(file) {
			signers[file] = a.next
		}
	}
	for _, m := range f.members {
		add(authority.Trust, memberPath(m.ID, authorityFile), f.memberCAs)
		add(authority.Trust, memberPath(m.ID, clientsCAFile), f.clientCAs)
		add(authority.Issue, memberPath(m.ID, memberFile), f.memberCAs)
	}
	users, err := f.files.subfolders(usersDir)
	if err != nil {
		return err
	}
	for _, name := range users {
		if f.hasCredentials(name) {
			add(authority.Trust, userPath(name, authorityFile), f.memberCAs)
			add(authority.Issue, userPath(name, clientFile), f.clientCAs)
		}
	}
	for _, file := range slices.Sorted(maps.Keys(signers)) {
		certificates, _ := pemfile.Certificates(f.files.path(file)) // the last stage also replaces a damaged file
		if !slices.ContainsFunc(certificates, signers[file].HasSigned) {
			return fmt.Errorf("%s is from before the stage %s: repeat that stage, and copy its files", f.files.path(file), f.stage)
		}
	}
	return nil
}

// readAuthorities loads the stage and the CAs.
func (f *Folder) readAuthorities() error {
	text, err := textfile.ReadValue(f.files.path(rotationFile))
	f.stage = authority.Stage(text)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.stage = authority.Drop
	case err != nil:
		return err
	case f.stage != authority.Trust && f.stage != authority.Issue:
		return fmt.Errorf("%s must name the last stage of the rotation: trust or issue", f.files.path(rotationFile))
	}
	if f.memberCAs, err = f.readGroup(memberAuthorityFile); err == nil {
		f.clientCAs, err = f.readGroup(clientAuthorityFile)
	}
	return err
}

func (f *Folder) readGroup(file string) (a authorities, err error) {
	a.old, err = readAuthority(f.files.path(file))
	a.next = a.old
	if err == nil && f.stage != authority.Drop {
		a.next, err = readAuthority(f.files.path(newKeyFile(file)))
	}
	return a, err
}

// putAuthorities writes the CAs and the stage. The new keys exist for as long as rotationFile does, wherever the command is
// interrupted.
func (f *Folder) putAuthorities() error {
	put := func(file string, a *authority.Authority) error {
		pair, err := a.PairPEM()
		f.files.put(file, pair, secretMode)
		return err
	}
	err := errors.Join(put(memberAuthorityFile, f.memberCAs.old), put(clientAuthorityFile, f.clientCAs.old))
	newMembers, newClients := newKeyFile(memberAuthorityFile), newKeyFile(clientAuthorityFile)
	if f.stage == authority.Drop {
		for _, file := range []string{rotationFile, newMembers, newClients} {
			f.files.remove(file)
		}
		return err
	}
	err = errors.Join(err, put(newMembers, f.memberCAs.next), put(newClients, f.clientCAs.next))
	f.files.put(rotationFile, []byte(f.stage+"\n"), publicMode)
	return err
}

// newKeyFile returns the file of the CA that replaces the CA in another file.
func newKeyFile(file string) string { return strings.TrimSuffix(file, ".key") + "-new.key" }
