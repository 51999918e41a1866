package storage

import (
	"path/filepath"
	"regexp"
	"strings"
)

var scheme = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]+://`)

// Join returns the name of a file in a directory, which may be a URL.
func Join(dir, name string) string {
	if scheme.MatchString(dir) {
		return Clean(dir) + "/" + name
	}
	return filepath.Join(dir, name)
}

// Dir returns the directory of a file, which may be a URL. The directory of a bucket is the bucket.
func Dir(name string) string {
	prefix := scheme.FindString(name)
	if prefix == "" {
		return filepath.Dir(name)
	}
	if slash := strings.LastIndex(name, "/"); slash >= len(prefix) {
		return name[:slash]
	}
	return name
}

// Clean is filepath.Clean for a name that may be a URL.
func Clean(name string) string {
	if scheme.MatchString(name) {
		return strings.TrimRight(name, "/")
	}
	return filepath.Clean(name)
}
