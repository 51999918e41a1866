package clusterdir

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
)

// KeyFile is the name of the key for encryption at rest, in the folder and in each member's directory.
const KeyFile = "data.key"

const keySetting, commandSetting = "data.key_file", "data.key_command"

var (
	// ownKeys say who a member is, and how it finds its cluster. No member gets them from another member.
	ownKeys = []string{"node.id", "cluster.members", "cluster.join", "cluster.observer"}
	// outputKeys name what a member writes.
	outputKeys = []string{"data.dir", "nats.store_dir", "log.audit"}
	// generatedFiles are the files of a member that this package makes itself.
	generatedFiles = []string{configFile, memberFile, authorityFile, clientsCAFile, firstAdminFile, saslUsersFile, natsUsersFile, etcdFile, votersFile}
)

// Settings lists changes of the members' configuration.
type Settings struct {
	Patch        *config.Document // its keys replace those of the members, and null deletes a key; may be nil
	Copy         []string         // files for the members' directories
	Encrypt      bool
	RequireLogin bool
	Names        []string // more hosts for the certificates
	Only         string   // the member to change; "" for all
}

// memberConfig holds the configuration file of a member while a command changes it.
type memberConfig struct {
	Member
	*config.Document
	before map[string]any // the values that the file had
	mode   fs.FileMode
}

// readConfig parses the configuration file of a member.
func (f *Folder) readConfig(m Member) (*memberConfig, error) {
	data, err := f.files.read(ConfigPath(m.ID))
	if err != nil {
		return nil, err
	}
	data = bytes.Replace(data, []byte(oldConfigHeader), []byte(configHeader), 1)
	document, err := config.ParseDocument(f.files.path(ConfigPath(m.ID)), data)
	if err != nil {
		return nil, err
	}
	mode := publicMode
	if info, err := os.Stat(document.Name); err == nil {
		mode = info.Mode().Perm()
	}
	return &memberConfig{m, document, maps.Clone(document.Values), mode}, nil
}

// readConfigs returns the configurations of all members, or of the member with an ID.
func (f *Folder) readConfigs(only string) (configs []*memberConfig, err error) {
	if _, err := f.members.index(only); only != "" && err != nil {
		return nil, err
	}
	for _, m := range f.members {
		if only != "" && m.ID != only {
			continue
		}
		c, err := f.readConfig(m)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s is missing: copy it back from the host of %s", f.files.path(ConfigPath(m.ID)), m.ID)
		}
		if err != nil {
			return nil, err
		}
		configs = append(configs, c)
	}
	return configs, nil
}

// putConfig checks and writes a configuration that has changed. patch is the source of some values, or nil.
func (f *Folder) putConfig(c *memberConfig, patch *config.Document) error {
	if reflect.DeepEqual(c.Values, c.before) {
		return nil
	}
	text, err := c.Bytes()
	if err == nil {
		_, err = config.ParseFile(c.Name, text, patch)
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(config.SecretKeys, func(key string) bool { return c.Values[key] != nil }) {
		c.mode = secretMode
	}
	f.files.put(ConfigPath(c.ID), text, c.mode)
	return nil
}

// set changes a key, unless its value already means the same.
func (c *memberConfig) set(key string, value any) {
	if old, has := c.Values[key]; has != (value != nil) || !config.SameValue(key, old, value) {
		c.Set(key, value)
	}
}

// Configure changes the settings of the members. Their other settings stay.
func (f *Folder) Configure(s Settings) error {
	if err := f.addNames(s.Names, s.Only); err != nil {
		return err
	}
	configs, err := f.readConfigs(s.Only)
	if err != nil {
		return err
	}
	oldKeys := make([]*datakey.Keyring, len(configs))
	for i, c := range configs {
		oldKeys[i], _ = f.keysOf(c) // a damaged file may be replaced
		if err := f.copyFiles(c.ID, s.Copy); err != nil {
			return err
		}
		if err := f.merge(c, s); err != nil {
			return err
		}
	}
	if s.Encrypt {
		if err := f.encrypt(configs); err != nil {
			return err
		}
	}
	for i, c := range configs {
		if err := f.putConfig(c, s.Patch); err != nil {
			return err
		}
		if err := f.checkKeys(c, oldKeys[i]); err != nil {
			return err
		}
	}
	f.noteReplaced(configs)
	return nil
}

// merge applies the patch and the login requirement to one configuration, and protects the ports that the patch opens.
func (f *Folder) merge(c *memberConfig, s Settings) error {
	if s.Patch != nil {
		for _, key := range s.Patch.Keys() {
			value := s.Patch.Values[key]
			if s.Patch.IsBlank(key) {
				value = "" // as for a server
			}
			if value == "" && protecting.MatchString(key) && !config.SameValue(key, c.Values[key], "") {
				if s.Patch.IsBlank(key) { // a variable of a script is not set
					return fmt.Errorf(`%s: %s has no value: write "" for an empty value, or null to restore the default`, s.Patch.Name, key)
				}
				f.warn("%s of %s is now empty, and was %s", key, c.ID, show(key, c.Values[key]))
			}
			if s.Only == "" && f.members.isOwnSetting(key, value) {
				return fmt.Errorf("%s: %s differs from member to member: use --member, or 'grove init move-member' for an address", s.Patch.Name, key)
			}
			name, isFile := strings.CutPrefix(s.Patch.Text(key), config.FolderPrefix)
			if isFile && !slices.Contains(outputKeys, key) && !f.files.exists(memberPath(c.ID, name)) && (name != KeyFile || !s.Encrypt) {
				return fmt.Errorf("%s: %s names the file %s, which %s lacks: add --copy with that file", s.Patch.Name, key, name, c.ID)
			}
			c.set(key, value)
		}
	}
	if s.RequireLogin {
		c.set("auth.require_login", "true")
	}
	f.protectEtcdPort(c)
	protectFrontends(c)
	return nil
}

// noteReplaced names the values that are gone, if they were items of a list or only some members had them.
func (f *Folder) noteReplaced(configs []*memberConfig) {
	for _, c := range configs {
		for _, key := range slices.Sorted(maps.Keys(c.before)) {
			differs := func(other *memberConfig) bool { return !config.SameValue(key, c.before[key], other.before[key]) }
			switch lost := lostItems(key, c.before[key], c.Values[key]); {
			case config.SameValue(key, c.before[key], c.Values[key]) || slices.Contains(ownKeys, key):
			case len(lost) > 0:
				f.warn("the new value replaces the whole list %s of %s, which loses: %s", key, c.ID, strings.Join(lost, ", "))
			case slices.ContainsFunc(configs, differs):
				f.warn("%s had its own value of %s, which is now replaced: %s", c.ID, key, show(key, c.before[key]))
			}
		}
	}
}

// lostItems describes the items of an old list that a new value lacks. An entry with a name may change.
func lostItems(key string, old, value any) (lost []string) {
	items, _ := old.([]any)
	kept, isList := value.([]any)
	if !isList {
		kept = []any{value}
	} else if text, _ := old.(string); text != "" {
		items = []any{text}
	}
	name := func(item any) string {
		entry, _ := item.(map[string]any)
		text, _ := entry["name"].(string)
		return text
	}
	for _, item := range items {
		if !slices.ContainsFunc(kept, func(k any) bool { return reflect.DeepEqual(k, item) || name(k) != "" && name(k) == name(item) }) {
			lost = append(lost, cmp.Or(name(item), show(key, item)))
		}
	}
	return lost
}

// show returns a value for a message.
func show(key string, value any) string {
	switch {
	case value == nil:
		return "the default"
	case slices.Contains(config.SecretKeys, key):
		return "a value that may be secret"
	}
	return datakey.Redact(strings.Join(strings.Fields(fmt.Sprint(value)), " "))
}

// copyFiles puts files of the operator into the directory of a member.
func (f *Folder) copyFiles(id string, sources []string) error {
	for _, source := range sources {
		name := filepath.Base(source)
		if slices.Contains(generatedFiles, strings.ToLower(name)) {
			return fmt.Errorf("'grove init' writes each member's %s itself: give %s another name", name, source)
		}
		if err := f.files.copy(source, memberPath(id, name)); err != nil {
			return err
		}
	}
	return nil
}

// addNames adds hosts to the certificates of all members, or of the member with an ID.
func (f *Folder) addNames(names []string, only string) error {
	for i := range f.members {
		m := &f.members[i]
		if len(names) == 0 || only != "" && m.ID != only {
			continue
		}
		if err := m.addNames(names); err != nil {
			return fmt.Errorf("--name: %w", err)
		}
		if err := f.certifyMember(*m); err != nil {
			return err
		}
	}
	return nil
}

// keysOf returns the keys of a member, or nil if its settings name no key file in its directory.
func (f *Folder) keysOf(c *memberConfig) (*datakey.Keyring, error) {
	name, ok := strings.CutPrefix(c.Text(keySetting), config.FolderPrefix)
	if !ok || !f.files.exists(memberPath(c.ID, name)) {
		return nil, nil
	}
	content, err := f.files.read(memberPath(c.ID, name))
	if err != nil {
		return nil, err
	}
	return datakey.Parse(f.files.path(memberPath(c.ID, name)), content)
}

// hasKeyCommand reports whether the member gets its keys from a command.
func (c *memberConfig) hasKeyCommand() bool {
	return !config.SameValue(commandSetting, c.Values[commandSetting], nil)
}

// checkKeys returns an error if a member would lose the key with which it has encrypted its data. It warns of other keys
// that the member may lose, and of a key that KeyFile lacks. old is nil if the member had no keys in its directory.
func (f *Folder) checkKeys(c *memberConfig, old *datakey.Keyring) error {
	keys, err := f.keysOf(c)
	inUse := old.KeyID()
	switch {
	case err != nil:
		return err
	case inUse != "" && keys != nil && !keys.HasKey(inUse):
		return fmt.Errorf("%s encrypts with the key %s, which the new key file lacks: change keys with 'grove key rotate'", c.ID, inUse)
	case inUse != "" && c.Text(keySetting) == "" && !c.hasKeyCommand():
		return fmt.Errorf("%s encrypts with the key %s, and needs it to read its data: first see 'grove key off'", c.ID, inUse)
	}
	lost := slices.DeleteFunc(old.IDs(), keys.HasKey)
	for _, key := range []string{keySetting, commandSetting} {
		if old == nil && !config.SameValue(key, c.before[key], nil) && !config.SameValue(key, c.before[key], c.Values[key]) {
			lost = append(lost, "of its former "+key)
		}
	}
	for _, key := range lost {
		f.warn("%s may lose the key %s: keep a copy while a data directory or a backup needs that key", c.ID, key)
	}
	if original, err := f.files.read(KeyFile); err == nil && keys.KeyID() != "" {
		if kept, _ := datakey.Parse(KeyFile, original); !kept.HasKey(keys.KeyID()) {
			f.warn("%s keeps its own key, which %s lacks: keep a copy of the member's file too", c.ID, f.files.path(KeyFile))
		}
	}
	return nil
}

// encrypt gives the members KeyFile. It makes a key only if neither a member nor the folder has that file.
func (f *Folder) encrypt(configs []*memberConfig) (err error) {
	content := datakey.Generate()
	sources := append(f.members.each(func(m Member) string { return memberPath(m.ID, KeyFile) }), KeyFile)
	if i := slices.IndexFunc(sources, f.files.exists); i >= 0 {
		if content, err = f.files.read(sources[i]); err != nil {
			return err
		}
	} else {
		f.warn("%s is a new key, which cannot read data that a host has already encrypted", f.files.path(KeyFile))
	}
	if !f.files.exists(KeyFile) {
		f.files.put(KeyFile, content, secretMode)
	}
	for _, c := range configs {
		if name := c.Text(keySetting); name != "" && name != config.FolderPrefix+KeyFile || c.hasKeyCommand() {
			return fmt.Errorf("%s already gets a key from elsewhere: in place of --encrypt, give all members its data.key_file or data.key_command", c.ID)
		}
		if file := memberPath(c.ID, KeyFile); !f.files.exists(file) {
			if c.before[keySetting] == config.FolderPrefix+KeyFile { // its host may have another key
				return fmt.Errorf("%s is missing, although %s uses it: add --copy with that file", f.files.path(file), c.ID)
			}
			f.files.put(file, content, secretMode)
		}
		c.set(keySetting, config.FolderPrefix+KeyFile)
		keys, err := f.keysOf(c)
		if err != nil {
			return err
		}
		if keys.KeyID() == "" {
			return fmt.Errorf("the key file of %s turns encryption off: run 'grove key rotate %s', and add --copy with that file", c.ID, f.files.path(KeyFile))
		}
	}
	return nil
}
