package wasm

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"path"

	"github.com/grove-coordination/grove/sdk/shared/abi"
)

// The refusals of modules that were built for another host.
var (
	errOPA = errors.New("it is built for OPA (Open Policy Agent), whose interface Grove does not have: " +
		"write the Rego policy as an expression (--cel) or a schema (--schema), or begin a module with 'grove validator new'")
	errKubewarden = errors.New("it is built for Kubewarden or another host of waPC, whose interface Grove does not have: " +
		"move the policy's checks into a module from 'grove validator new', or write them as an expression (--cel)")
	errExtism = errors.New("it is built for Extism, whose interface Grove does not have: " +
		"replace Extism's PDK with Grove's library for validators, as in a module from 'grove validator new'")
)

// CheckHost returns an error that says what to do instead, if code is built for OPA, Kubewarden or Extism. It compiles
// nothing, and accepts every module that has the marker of Grove's interface.
func CheckHost(code []byte) error {
	const customSection, importSection, exportSection = 0, 2, 7
	sections, isModule := bytes.CutPrefix(code, []byte("\x00asm\x01\x00\x00\x00"))
	if !isModule {
		return checkBundle(code)
	}
	var imported, exported []byte
	annotated := false
	for id, section := range entries(sections) {
		switch id {
		case customSection:
			annotated = annotated || bytes.HasPrefix(section, encodeName("io.kubewarden.metadata"))
		case importSection:
			imported = section
		case exportSection:
			exported = section
		}
	}
	has := func(section []byte, name string) bool { return bytes.Contains(section, encodeName(name)) }
	switch {
	case has(exported, abi.ExportMarker):
	case annotated, has(imported, "wapc"), has(exported, "__guest_call"):
		return errKubewarden
	case bytes.Contains(imported, []byte("opa_builtin")), has(imported, "opa_abort"),
		has(exported, "opa_wasm_abi_version"), has(exported, "opa_eval"), has(exported, "opa_malloc"):
		return errOPA
	case bytes.Contains(imported, []byte("extism:host/")), bytes.Contains(imported, []byte("extism_")): // the latter before 1.0
		return errExtism
	}
	return nil
}

// encodeName returns a name of less than 128 bytes in the binary format of modules.
func encodeName(name string) []byte { return append([]byte{byte(len(name))}, name...) }

// checkBundle returns errOPA for the archive that 'opa build -t wasm' writes. It unpacks at most 8 MiB.
func checkBundle(code []byte) error {
	unpacked, err := gzip.NewReader(bytes.NewReader(code))
	if err != nil {
		return nil
	}
	archive := tar.NewReader(io.LimitReader(unpacked, 8*mib))
	for {
		file, _ := archive.Next() // OPA's names begin with a slash, which can be an error beside the header
		if file == nil {
			return nil
		}
		if path.Base(file.Name) == "policy.wasm" {
			return errOPA
		}
	}
}
