package clusterdir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// protecting matches the keys that decide who can read or change data.
var protecting = regexp.MustCompile(`^(data\.key_|auth\.|tls\.|sasl\.|oidc\.|kerberos\.|log\.audit|listen\.(zookeeper|http)$|` +
	`zookeeper\.(require|four)|nats\.(data|users|tls_|secret|token|requests|writes|paths|account_streams|url|credentials|details|kv)|` +
	`etcd\.(tls|client|private|root)|frontends|cluster\.reconfig)`)

// hostFileKeys name files that are made for one host, so members may differ in them.
var hostFileKeys = []string{"tls.certificate", "tls.key", "tls.peer_certificate", "tls.peer_key", "nats.tls_cert", "nats.tls_key",
	"etcd.certificate", "etcd.key", "kerberos.keytab", "nats.credentials"}

const differenceAdvice = "make them agree with 'grove init configure', or choose a member with --like"

// inherit gives a new member the settings of other members, and the files that those settings name.
func (f *Folder) inherit(c *memberConfig, others roster) error {
	var models []*memberConfig
	keys := maps.Clone(c.Values)
	for _, m := range others {
		model, err := f.readConfig(m)
		if errors.Is(err, fs.ErrNotExist) {
			f.warn("%s is missing: check that %s has the settings of %s", f.files.path(ConfigPath(m.ID)), c.ID, m.ID)
			continue
		} else if err != nil {
			return err
		}
		models = append(models, model)
		maps.Copy(keys, model.Values)
		c.mode &= model.mode
	}
	if len(models) == 0 {
		if f.files.exists(KeyFile) {
			return f.encrypt([]*memberConfig{c})
		}
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if slices.Contains(ownKeys, key) {
			continue
		}
		if err := f.inheritValue(c, key, models); err != nil {
			return err
		}
		if err := f.inheritFiles(c, key, models); err != nil {
			return err
		}
	}
	keyFiles := append(others.each(func(m Member) string { return memberPath(m.ID, KeyFile) }), KeyFile)
	if i := slices.IndexFunc(keyFiles, f.files.exists); i >= 0 && c.Text(keySetting) == "" && !c.hasKeyCommand() {
		return fmt.Errorf("no koanf.yaml here uses the key %s, so %s would store clear text: copy the members' koanf.yaml back "+
			"from their hosts, or move that key away if the cluster does not encrypt", f.files.path(keyFiles[i]), c.ID)
	}
	if file := c.Text(keySetting); file != "" && !strings.HasPrefix(file, config.FolderPrefix) {
		f.warn("%s needs the key file %s on its host, because data.key_file names it", c.ID, file)
	}
	return nil
}

// inheritValue gives a key the value that most models have. Without a majority, the key keeps the value of a new cluster.
func (f *Folder) inheritValue(c *memberConfig, key string, models []*memberConfig) error {
	values := make([]any, len(models))
	for i, model := range models {
		values[i] = relocate(key, model.Values[key], model.Member, c.Member)
	}
	for _, value := range values {
		differing := slices.DeleteFunc(slices.Clone(values), func(other any) bool { return config.SameValue(key, value, other) })
		if 2*len(differing) < len(values) {
			c.set(key, value)
			break
		}
	}
	i := slices.IndexFunc(values, func(other any) bool { return !config.SameValue(key, values[0], other) })
	if i < 0 {
		return nil
	}
	difference := fmt.Sprintf("the members differ in %s: %s has %s, and %s has %s", key,
		models[0].ID, show(key, models[0].Values[key]), models[i].ID, show(key, models[i].Values[key]))
	if protecting.MatchString(key) {
		return fmt.Errorf("%s; %s", difference, differenceAdvice)
	}
	f.warn("%s; %s gets %s", difference, c.ID, show(key, c.Values[key]))
	return nil
}

// inheritFiles copies the files that the value of a key names in the models' directories.
func (f *Folder) inheritFiles(c *memberConfig, key string, models []*memberConfig) error {
	names, advice := namedFiles(c.Values[key]), differenceAdvice
	if key == keySetting {
		advice = "each member needs its key for its data, so choose a member with --like"
		if name := path.Base(c.Text(key)); path.IsAbs(c.Text(key)) && f.files.exists(memberPath(models[0].ID, name)) {
			names = []string{name} // the operator installs the directory at that path
		}
	}
	for _, name := range names {
		if slices.Contains(outputKeys, key) || slices.Contains(generatedFiles, name) || !fs.ValidPath(name) {
			continue
		}
		var source *memberConfig
		var first []byte
		for _, model := range models {
			content, err := f.files.read(memberPath(model.ID, name))
			if keys, _ := f.keysOf(model); key == keySetting && keys != nil {
				content = []byte(keys.KeyID() + " " + keys.String()) // comments and line ends do not count
			}
			if err != nil {
				continue
			} else if source == nil {
				source, first = model, content
			} else if !bytes.Equal(first, content) {
				if protecting.MatchString(key) && !slices.Contains(hostFileKeys, key) {
					return fmt.Errorf("the members differ in %s: %s and %s have different files %s; %s", key, source.ID, model.ID, name, advice)
				}
				source = nil
				break
			}
		}
		if source == nil {
			f.warn("add the file %s, which %s names: the other members have no common copy here", f.files.path(memberPath(c.ID, name)), key)
		} else if err := f.files.copy(f.files.path(memberPath(source.ID, name)), memberPath(c.ID, name)); err != nil {
			return err
		}
	}
	return nil
}

// namedFiles returns the paths in a value that are relative to the member's directory.
func namedFiles(value any) (names []string) {
	switch v := value.(type) {
	case string:
		if name, ok := strings.CutPrefix(v, config.FolderPrefix); ok {
			names = append(names, path.Clean(name))
		}
	case []any:
		for _, item := range v {
			names = append(names, namedFiles(item)...)
		}
	case map[string]any:
		for _, field := range slices.Sorted(maps.Keys(v)) {
			names = append(names, namedFiles(v[field])...)
		}
	}
	return names
}
