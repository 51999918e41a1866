//go:build linux && (amd64 || arm64)

package confine

import (
	"os"
	"path/filepath"
	"strings"
)

// mount is a line of /proc/self/mountinfo: the directory root of a file system appears at point.
type mount struct{ device, root, point string }

var unescapeMount = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

func readMounts() (mounts []mount) {
	const device, root, point = 2, 3, 4            // columns
	text, _ := os.ReadFile("/proc/self/mountinfo") // landlockABI has found /proc
	for line := range strings.Lines(string(text)) {
		if row := strings.Split(line, " "); len(row) > point {
			mounts = append(mounts, mount{row[device], unescapeMount.Replace(row[root]), unescapeMount.Replace(row[point])})
		}
	}
	return mounts
}

// aliases returns the paths at which bind mounts show a file, or a part of a directory. path has no symbolic links.
func aliases(mounts []mount, path string) (found []string) {
	for _, own := range mounts {
		shown := path
		if within(own.point, path) {
			shown = own.point
		} else if !within(path, own.point) {
			continue
		}
		inner := filepath.Join(own.root, strings.TrimPrefix(shown, own.point)) // the path in the file system
		for _, other := range mounts {
			original, alias := shown, other.point
			switch {
			case other.device != own.device || other == own:
				continue
			case within(inner, other.root):
				alias = filepath.Join(alias, strings.TrimPrefix(inner, other.root))
			case within(other.root, inner):
				original = filepath.Join(original, strings.TrimPrefix(other.root, inner))
			default:
				continue
			}
			if sameFile(original, alias) { // a later mount may cover either path
				found = append(found, alias)
			}
		}
	}
	return found
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}
