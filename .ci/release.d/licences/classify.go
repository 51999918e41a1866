package main

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/google/licensecheck"
)

// accepted has the SPDX names of the licences that a dependency may have. Each allows Grove to stay under Apache-2.0.
var accepted = []string{"Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "ISC", "MIT", "MPL-2.0"}

// minKnown is the percentage of a file that must be the text of known licences. The rest leaves room for titles and authors.
const minKnown = 90

// reviewed has the SHA-256 of files with more unknown text than that. Add a file only if that text sets no conditions.
var reviewed = []string{
	"d18f6323b71b0b768bb5e9616e36da390fbd39369a81807cca352de4e4e6aa0b", // go.yaml.in/yaml/v3 lists the files under each licence
}

// choices has the SHA-256 of files that offer several licences, of which Grove takes an accepted one.
var choices = map[string]string{
	"279fa656c62857d42952b86a0789b98669ca1cb4b324a8d9e91397c174af4c14": "BSD-3-Clause", // libcap's psx: or GPL-2.0-only
}

// classify names the licences in a file. It fails unless all of them are known and accepted.
func classify(text []byte) (names []string, err error) {
	if chosen, ok := choices[fmt.Sprintf("%x", sha256.Sum256(text))]; ok {
		return []string{chosen}, nil
	}
	found := licensecheck.Scan(text)
	if found.Percent < minKnown && !slices.Contains(reviewed, fmt.Sprintf("%x", sha256.Sum256(text))) {
		return nil, fmt.Errorf("unknown licence: only %.0f%% of the text is that of known ones", found.Percent)
	}
	for _, match := range found.Match {
		if !slices.Contains(accepted, match.ID) {
			return nil, fmt.Errorf("the licence %s is not accepted", match.ID)
		}
		names = append(names, match.ID)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
