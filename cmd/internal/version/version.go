// Package version holds Grove's version, and reads the commit of a build.
package version

import (
	"regexp"
	"runtime"
	"runtime/debug"
	"time"
)

// Number is the release that this source is, or will become. After a change, run `go generate ./cmd/internal/version`,
// which copies the number to the chart and to the packages for Python and JavaScript.
const Number = "0.11.0"

//go:generate go test -run TestManifests . -rewrite

// Name is the version as the binary prints it. It is also the tag in Git, and the tag of the image.
const Name = "v" + Number

// Build describes the grove binary.
type Build struct {
	Version  string    `json:"version"`
	Revision string    `json:"revision,omitempty"` // the commit, if the Go toolchain has recorded it
	Modified bool      `json:"modified,omitempty"` // the working tree differed from that commit
	Go       string    `json:"go"`
	Time     time.Time `json:"-"` // of the commit; zero if it is not known
}

// OfBinary describes the running binary.
func OfBinary() Build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return describe(info)
}

// pseudoVersion matches the module version after `go install MODULE@COMMIT`, which records the commit nowhere else.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

func describe(info *debug.BuildInfo) Build {
	b := Build{Version: Name, Go: runtime.Version()}
	if match := pseudoVersion.FindStringSubmatch(info.Main.Version); match != nil {
		b.Revision = match[1]
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		case "vcs.time":
			b.Time, _ = time.Parse(time.RFC3339, s.Value) // or not known
		}
	}
	return b
}

// String returns the line that `grove version` prints. The commit comes last, so the other words keep their positions.
func (b Build) String() string {
	line := "grove " + b.Version + " " + b.Go + " " + runtime.GOOS + "/" + runtime.GOARCH
	if b.Revision != "" {
		line += " commit " + b.Revision[:min(len(b.Revision), 12)]
	}
	if b.Modified {
		line += " (modified)"
	}
	return line
}
