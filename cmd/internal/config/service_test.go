package config

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestServerAndCommandsFindTheServicesDataDirectory(t *testing.T) {
	const fromInit = "data: {dir: $CONFIG_DIR/data}"
	for name, c := range map[string]struct {
		text, file string
		exist      []string
		environ    []string
		want       string
	}{
		"a file of grove init":       {text: fromInit, exist: []string{"lib"}, want: "lib"},
		"the package's file":         {exist: []string{"lib"}, want: "lib"},
		"the unit has never run":     {text: fromInit, exist: []string{"unit"}, want: "lib"},
		"no service is installed":    {text: fromInit, want: "etc/data"},
		"the file of another server": {text: fromInit, file: "etc/other.yaml", exist: []string{"lib"}, want: "etc/data"},
		"data beside the file":       {text: fromInit, exist: []string{"lib", "etc/data"}, want: "etc/data"},
		"a chosen directory":         {text: "data: {dir: disk}", exist: []string{"lib"}, want: "disk"},
		"a variable":                 {text: fromInit, exist: []string{"lib"}, environ: []string{"GROVE_DATA__DIR=disk"}, want: "disk"},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			t.Chdir(root)
			defer func(real layout) { service = real }(service)
			service = layout{file: "etc/koanf.yaml", dataDir: "lib", unit: "unit"}
			for _, dir := range append(c.exist, "etc") {
				if err := os.MkdirAll(dir, 0o700); err != nil {
					t.Fatal(err)
				}
			}
			if c.file == "" {
				c.file = service.file
			}
			for _, file := range []string{service.file, c.file} {
				if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			server, errServer := Load(Sources{File: c.file, Environ: c.environ})
			command, _, errCommand := LoadDirAndName(c.file, c.environ)
			if got, _ := filepath.Abs(command); errServer != nil || errCommand != nil || server.DataDir != command || got != filepath.Join(root, c.want) {
				t.Errorf("the server uses %s (%v), and a command %s (%v); want %s", server.DataDir, errServer, command, errCommand, c.want)
			}
		})
	}
}

func TestCopyOfTheServicesFileLeadsToItsDataDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	defer func(real layout) { service = real }(service)
	service = layout{file: "installed.yaml", dataDir: "lib", unit: "installed.yaml"}
	for _, c := range []struct{ file, text, want string }{
		{service.file, `cluster.members: ["n1=a:1", "n2=b:1"]`, "lib"},
		{"newer.yaml", `cluster.members: ["n1=a:1"]`, "lib"},
		{"neighbour.yaml", `{node.id: n2, cluster.members: ["n1=a:1", "n2=b:1"]}`, ""},
		{"staging.yaml", `cluster.members: ["n1=a:2"]`, ""},
	} {
		if err := os.WriteFile(c.file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := ServiceDataDirOfMember(c.file); got != c.want {
			t.Errorf("%s leads to %q, want %q", c.file, got, c.want)
		}
	}
}

func TestTheServiceNotesItsVotersInADirectoryThatItCanWrite(t *testing.T) {
	t.Chdir(t.TempDir())
	defer func(real layout) { service = real }(service)
	service = layout{file: "etc/koanf.yaml", dataDir: "lib", unit: "unit", logs: "log"}
	err := errors.Join(os.Mkdir("etc", 0o700), os.Mkdir("lib", 0o700), os.Mkdir("log", 0o700),
		os.WriteFile(service.file, nil, 0o600), os.WriteFile("etc/other.yaml", nil, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{service.file: "log/n1.last-voters", "etc/other.yaml": "etc/n1.last-voters", "": "", "etc": ""} {
		if got := LastVotersFile(file, "n1"); got != want {
			t.Errorf("the settings %q give %q, want %q", file, got, want)
		}
	}
}
