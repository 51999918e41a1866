package abi

import (
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// AppendDeclaration appends what a module says about itself.
func AppendDeclaration(dst []byte, d *sdk.Declaration) []byte {
	fields := [...]string{d.Name, d.Version, d.Description, d.Reads, strings.Join(d.Kinds, ","), d.SettingsSchema}
	size := 4
	for _, field := range fields {
		size += 4 + len(field)
	}
	dst = appendU32(dst, uint32(size))
	for _, field := range fields {
		dst = appendString(dst, field)
	}
	return dst
}

// DecodeDeclaration returns a copy of a declaration as the module wrote it, and checks none of its values. The only error is
// ErrMalformed.
func DecodeDeclaration(b []byte) (*sdk.Declaration, error) {
	whole := reader{data: b}
	r := whole.record()
	d := new(sdk.Declaration)
	var kinds string
	for _, field := range []*string{&d.Name, &d.Version, &d.Description, &d.Reads, &kinds, &d.SettingsSchema} {
		*field = string(r.bytes())
	}
	if r.bad {
		return nil, ErrMalformed
	}
	if kinds != "" {
		d.Kinds = strings.Split(kinds, ",")
	}
	return d, nil
}
