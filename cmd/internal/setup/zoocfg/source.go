package zoocfg

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

// Source is what a ZooKeeper server is started with.
type Source struct {
	name    string // of its file
	entries []entry
	byName  map[string]entry // the entries that count
	id      string           // its number among the servers, "" for none
	here    []netip.Prefix   // networks of this machine, if it is the server; see readID
	host    string           // by which the other servers connect, "" for the host of its own line
	pemBase string           // how the names of converted key stores begin, "" for no conversion
	aside   []imported.Note  // about paths, encodings and options of Java
}

// Parse collects the configuration in data, the file of dynamicConfigFile, the number of the server from the file myid
// in its data folder, and the arguments of Java. An argument is a system property "name=value", or another option, which
// begins with a dash. An id that is not "" replaces the file myid. Relative paths start from the working folder, as for
// ZooKeeper. The error names the file and the line.
func Parse(name string, data []byte, java []string, id string) (*Source, error) {
	s := &Source{name: filepath.Base(name), byName: make(map[string]entry)}
	static, err := decodeProperties(name, data)
	if err != nil {
		return nil, err
	}
	s.add(static...)
	if err := s.readDynamic(name); err != nil {
		return nil, err
	}
	for _, argument := range java {
		s.readJava(argument)
	}
	return s, s.readID(name, id)
}

// NameHost sets the name or the address at which the other servers reach this one. It replaces the host in the line
// server.N of this server.
func (s *Source) NameHost(host string) { s.host = plainHost(host) }

// readProperties reads a file in the format of java.util.Properties.
func readProperties(name string) ([]entry, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return decodeProperties(name, data)
}

// decodeProperties returns the entries in the contents of such a file.
func decodeProperties(name string, data []byte) ([]entry, error) {
	text := strings.TrimPrefix(string(data), "\uFEFF") // an editor's byte-order mark would become a part of the first key
	if strings.Contains(text, "\x00") {
		return nil, fmt.Errorf("%s has null bytes, as UTF-16 does: save it as ISO 8859-1 (Latin-1), which is ZooKeeper's encoding", name)
	}
	if strings.HasPrefix(strings.TrimSpace(text), "<") {
		return nil, fmt.Errorf("%s is XML, and no file of ZooKeeper%s", name, keeperAdvice(text))
	}
	if advice := keeperAdvice(text); advice != "" && !strings.Contains(text, "dataDir") {
		return nil, fmt.Errorf("%s is YAML, and no file of ZooKeeper%s", name, advice)
	}
	entries, err := parseProperties(filepath.Base(name), text)
	for i := range entries {
		entries[i].name = propertyOf(entries[i].key)
	}
	return entries, err
}

// readDynamic reads the file with the members, if there is one. ZooKeeper does not start when members are in both files,
// or when the file has other settings.
func (s *Source) readDynamic(name string) error {
	file, ok := s.get("dynamicConfigFile")
	if !ok {
		return nil
	}
	if i := slices.IndexFunc(s.entries, membership); i >= 0 {
		return fmt.Errorf("%s: %s: must be in the file of dynamicConfigFile, %s", s.entries[i].where, s.entries[i].key, file.value)
	}
	entries, err := readProperties(s.find(file, name, file.value))
	if err != nil {
		return fmt.Errorf("%s: dynamicConfigFile: %w", file.where, err)
	}
	if i := slices.IndexFunc(entries, func(e entry) bool { return !membership(e) }); i >= 0 {
		return fmt.Errorf("%s: %.40q is not allowed here: the file of dynamicConfigFile can have only server.N, group.N and weight.N",
			entries[i].where, entries[i].key)
	}
	s.add(entries...)
	return nil
}

// membership reports whether an entry is about the members.
func membership(e entry) bool {
	return strings.HasPrefix(e.key, serverPrefix) || strings.HasPrefix(e.key, "group") || strings.HasPrefix(e.key, "weight")
}

// readJava takes one argument of Java. Options that are no properties have no meaning in Grove.
func (s *Source) readJava(argument string) {
	if strings.HasPrefix(argument, "-") {
		s.aside = append(s.aside, imported.Note{Where: argument, Text: optionReason(argument)})
		return
	}
	key, value, _ := strings.Cut(argument, "=")
	name := key
	if readsItself(key) {
		name = "" // no system property
	}
	s.add(entry{key: key, value: value, name: name, where: "-D", java: true})
}

func optionReason(argument string) string {
	if strings.HasPrefix(argument, "-Xm") {
		return "left out: Grove needs no heap size; GOMEMLIMIT limits its memory"
	}
	return "left out: this is an option of Java"
}

// readID sets the number of the server, from id or else from the first line of the file myid in the data folder.
func (s *Source) readID(name, id string) error {
	where := "--id"
	if data, ok := s.get("dataDir"); id == "" && ok {
		where = s.find(data, name, filepath.Join(data.value, "myid"))
		text, err := readText(where)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		id, _, _ = strings.Cut(text, "\n")
	}
	if id = strings.TrimSpace(id); id == "" {
		return nil
	}
	if where != "--id" {
		s.here = networks()
	}
	n, err := parseID(id)
	if err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	s.id = n
	return nil
}

// networks are the addresses of this machine with their networks, but for those that only the machine itself uses.
func networks() (list []netip.Prefix) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	for _, address := range addresses {
		p, err := netip.ParsePrefix(address.String())
		if err == nil && !p.Addr().IsLoopback() && !p.Addr().IsLinkLocalUnicast() {
			list = append(list, p)
		}
	}
	return list
}

// find returns path as it is, or beside the configuration file if there is a file only there. A copied configuration often
// has the absolute path of its dynamicConfigFile on another machine.
func (s *Source) find(from entry, config, path string) string {
	beside := filepath.Join(filepath.Dir(config), path)
	if filepath.IsAbs(path) {
		beside = filepath.Join(filepath.Dir(config), filepath.Base(path))
	}
	if exists(path) || !exists(beside) || filepath.IsAbs(path) && from.key != "dynamicConfigFile" {
		return path
	}
	s.aside = append(s.aside, imported.Note{Where: from.where, Key: from.key, Text: fmt.Sprintf(
		"reads %s, because there is no file %s; ZooKeeper would look only there", beside, path)})
	return beside
}

// exists reports whether there is a file or a folder.
func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

const latin1Note = "is not ASCII: like ZooKeeper, Grove reads it as ISO 8859-1 (Latin-1), and not as UTF-8"

// add appends entries. An entry of a file overrides a property of the Java command line, because ZooKeeper sets the property
// again. Otherwise, the last one counts.
func (s *Source) add(entries ...entry) {
	s.entries = append(s.entries, entries...)
	for _, e := range entries {
		if earlier, found := s.byName[e.name]; e.name != "" && (!e.java || !found || earlier.java) {
			s.byName[e.name] = e
		}
		if e.latin1 {
			s.aside = append(s.aside, imported.Note{Where: e.where, Key: e.key, Text: latin1Note})
		}
	}
}

// get returns the entry that counts for a name.
func (s *Source) get(name string) (entry, bool) {
	e, found := s.byName[name]
	return e, found
}
