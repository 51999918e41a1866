package wasm

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

func TestModulesOfOtherHostsAreRefusedByName(t *testing.T) {
	importing := func(module, name string) []byte {
		return Module{Imports: []Import{{Module: module, Name: name, Sig: ":"}}}.Encode()
	}
	exporting := func(name string) []byte { return Module{Funcs: []Func{{Export: name, Sig: ":"}}}.Encode() }
	const annotation = "\x00\x19\x16io.kubewarden.metadata{}"
	var bundle bytes.Buffer
	packed := gzip.NewWriter(&bundle)
	archive := tar.NewWriter(packed)
	err := errors.Join(archive.WriteHeader(&tar.Header{Name: "/data.json"}), archive.WriteHeader(&tar.Header{Name: "/policy.wasm"}),
		archive.Close(), packed.Close())
	if err != nil {
		t.Fatal(err)
	}
	e := newEngine(t, Config{})
	for want, modules := range map[error][][]byte{
		errOPA:        {importing("env", "opa_abort"), exporting("opa_eval"), bundle.Bytes()},
		errKubewarden: {importing("wapc", "__guest_request"), exporting("__guest_call"), append(exporting("opa_eval"), annotation...)},
		errExtism:     {importing("extism:host/env", "alloc"), importing("env", "extism_input_length")},
	} {
		for i, code := range modules {
			_, err := e.Load(t.Context(), sdk.Module{Code: code})
			if !errors.Is(err, want) {
				t.Errorf("module %d: %v, want %v", i, err, want)
			}
		}
	}
	ported := with(func(m *Module) { m.Funcs[1].Export = "opa_eval" })
	load(t, e, sdk.Module{Code: append(ported, annotation...)})
}
