package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// A layout has the paths of an installation as a systemd service.
type layout struct{ file, dataDir, unit, logs string }

// service is the layout of the packages and of examples/systemd. Tests replace it.
var service = layout{file: "/etc/grove/koanf.yaml", dataDir: "/var/lib/grove", unit: "/etc/systemd/system/grove.service", logs: "/var/log/grove"}

// ServiceDataDir returns the data directory of the systemd service, if the service is installed and reads the file.
// Otherwise it returns "".
func ServiceDataDir(file string) string {
	given, errGiven := os.Stat(file)
	read, errRead := os.Stat(service.file)
	if errGiven != nil || errRead != nil || !os.SameFile(given, read) || isMissing(service.dataDir) && isMissing(service.unit) {
		return ""
	}
	return service.dataDir
}

// ServiceDataDirOfMember is like ServiceDataDir, but also accepts a copy of the service's file: a file that gives the same
// member the same address.
func ServiceDataDirOfMember(file string) string {
	self := func(file string) Member {
		_, c, _ := loadOnly(file, nil, "node.id", "cluster.members") // a file that cannot be read names no member
		if i := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == c.NodeID }); i >= 0 {
			return c.Members[i]
		}
		return Member{}
	}
	if m := self(file); m.ID != "" && m == self(service.file) {
		file = service.file
	}
	return ServiceDataDir(file)
}

// LastVotersFile returns the file in which the member with the settings in file notes its voters, or "" without settings.
// It lies beside the settings. The service cannot write there, and uses its only writable directory other than its data.
func LastVotersFile(file, node string) string {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || filepath.Dir(file) == "/dev" {
		return ""
	}
	if ServiceDataDir(file) != "" && !isMissing(service.logs) {
		return filepath.Join(service.logs, node+".last-voters")
	}
	return filepath.Join(filepath.Dir(file), node+".last-voters")
}

// useServiceDataDir makes a command that reads the service's file find the directory that the unit gives to the server. A
// directory that the operator has chosen or already uses stays, because another unit may start the server.
func (l *loader) useServiceDataDir(file, configDir string) error {
	dir, named := ServiceDataDir(file), l.values.String("data.dir")
	isDefault := filepath.Clean(named) == filepath.Clean(Default().DataDir) || named == filepath.Join(configDir, "data")
	if dir == "" || !isDefault || !isMissing(named) {
		return nil
	}
	return l.values.Set("data.dir", dir)
}

func isMissing(name string) bool {
	_, err := os.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}
