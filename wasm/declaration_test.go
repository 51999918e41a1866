package wasm

import (
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

func prices() sdk.Declaration {
	return sdk.Declaration{
		Name: "shop/prices", Version: "1.2.0-rc.1+7", Description: "Prüft <b>价格</b>.", Reads: "old",
		Kinds: []string{"create", "set"}, SettingsSchema: "{\n\t\"type\": \"object\"\n}",
	}
}

func TestAModuleDeclaresItself(t *testing.T) {
	e := newEngine(t, Config{})
	got, err := e.Inspect(t.Context(), Declared(prices()).Encode())
	if err != nil || !reflect.DeepEqual(got, new(prices())) {
		t.Errorf("got %+v, %v", got, err)
	}
	got, err = e.Inspect(t.Context(), Guest(I64(0)).Encode())
	if err != nil || got != nil {
		t.Errorf("without a declaration: %+v, %v", got, err)
	}
}

func TestAWrongDeclarationIsRefusedInPrintableWords(t *testing.T) {
	e := newEngine(t, Config{})
	for reason, spoil := range map[string]func(*sdk.Declaration){
		`the name ""`:                  func(d *sdk.Declaration) { d.Name = "" },
		`the name "aaaa`:               func(d *sdk.Declaration) { d.Name = strings.Repeat("a", 65) },
		`the version "1\x1b[2J"`:       func(d *sdk.Declaration) { d.Version = "1\x1b[2J" },
		`the version "1\n"`:            func(d *sdk.Declaration) { d.Version = "1\n" },
		"must be one line":             func(d *sdk.Declaration) { d.Description = "a\nreads     none" },
		"one line of printable":        func(d *sdk.Declaration) { d.Description = "a\u202eb" },
		"line of printable UTF-8":      func(d *sdk.Declaration) { d.Description = "\x9b" },
		"the description has 1025":     func(d *sdk.Declaration) { d.Description = strings.Repeat("a", 1025) },
		`none, old or tree, and is ""`: func(d *sdk.Declaration) { d.Reads = "" },
		`the kind "update"`:            func(d *sdk.Declaration) { d.Kinds = []string{"update"} },
		"the kind set twice":           func(d *sdk.Declaration) { d.Kinds = []string{"set", "set"} },
		"schema is not JSON":           func(d *sdk.Declaration) { d.SettingsSchema = "{" },
		"schema must be printable":     func(d *sdk.Declaration) { d.SettingsSchema = "{\"title\": \"\u009b\"}" },
		"schema has 65537 bytes":       func(d *sdk.Declaration) { d.SettingsSchema = strings.Repeat(" ", 65535) + "{}" },
		"at most 131072":               func(d *sdk.Declaration) { d.Name = strings.Repeat("a", 1<<17) },
	} {
		d := prices()
		spoil(&d)
		_, err := e.Load(t.Context(), sdk.Module{Code: Declared(d).Encode()})
		if err == nil || !strings.Contains(err.Error(), reason) || !isPrintable(err.Error(), "") {
			t.Errorf("want %q, got %q", reason, err)
		}
	}
}

func TestADeclarationThatCannotBeReadIsRefused(t *testing.T) {
	e := newEngine(t, Config{})
	for reason, body := range map[string][]byte{
		"outside of memory":      I64(int64(abi.Place(1<<30, 40))),
		"declaration: malformed": I64(int64(abi.Place(8, 40))),
		"grove_declare: ":        Code(0x00),
	} {
		module := Guest(I64(0))
		module.Funcs = append(module.Funcs, Func{Export: abi.ExportDeclare, Sig: ":I", Body: body})
		if _, err := e.Inspect(t.Context(), module.Encode()); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("want %q, got %v", reason, err)
		}
	}
}
