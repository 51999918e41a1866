//go:build slow && guests

package guest_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm"
)

// The validators in testdata/json read JSON with the library of their language. .ci/guests has their compilers.
var jsonReaders = []toolchain{
	{"json in rust", toolchains[1].needs, `cargo build -q --offline --release --target wasm32-unknown-unknown --target-dir "$OUT" --manifest-path testdata/json/rust/Cargo.toml &&
		cp "$OUT/wasm32-unknown-unknown/release/json.wasm" "$OUT/probe.wasm"`},
	{"json in assemblyscript", toolchains[2].needs, `asc testdata/json/json.ts -o "$OUT/probe.wasm" -O3 --use abort=`},
	{"json in c", toolchains[3].needs,
		`clang --target=wasm32 -O2 -Wall -Wextra -Werror -ffreestanding -nostdlib -Wl,--no-entry,--stack-first,--strip-all -I c -o "$OUT/probe.wasm" testdata/json/json.c c/grove.c`},
}

// TestJSON has the library of each language read good and bad texts. It finds what encoding/json finds, and never traps.
func TestJSON(t *testing.T) {
	texts := []string{
		``, ` `, `null`, `true`, ` false `, `nul`, `truex`, `0`, `-0`, `01`, `-`, `-1`, `1.5`, `1.`, `.5`, `1e3`, `1E+3`, `1e`, `9223372036854775807`,
		`9223372036854775808`, `-9223372036854775808`, `+1`, `""`, `"a`, `"\n"`, "\"\n\"", `"\u00e9\ud83d\ude00"`, `"\ud83d"`, `"\ude00x"`, `"\ud83dA"`,
		`"\ud83d\ud83d\ude00"`, `"\u12"`, `"\x"`, `"\`, `"é😀"`, `"\"\\\/\b\f\n\r\t"`, `[]`, `[ ]`, `[1]`, `[1,]`, `[,1]`, `[1 2]`, `[1,2,"]",[3,{"a":"}"}]]`,
		`{}`, `{ "a" : 1 , "b" : [ ] }`, `{"a":1,"a":2}`, `{"\u0061":3}`, `{"a"}`, `{"a":}`, `{"a":1,}`, `{a:1}`, `{"a":{"a":{"a":[true]}}}`, `{"ab":1}`, `{"":0}`,
		`[`, `{`, `]`, `{"a":1]`, `1 1`, "\ufeff1", "\x00", `{"a":"` + strings.Repeat("x", 100) + `"}`,
		strings.Repeat("[", 100) + strings.Repeat("]", 100), strings.Repeat("[", 101) + strings.Repeat("]", 101), strings.Repeat("[", 200_000),
		`{"b":[` + strings.Repeat("1,", 100_000) + `1],"a":5}`, `{` + strings.Repeat(`"\u0062":1,`, 20_000) + `"a":6}`,
	}
	const alphabet = "{}[]\",:\\u0123456789aetn. -"
	random := rand.New(rand.NewPCG(3, 4))
	for range 1000 {
		text := []byte(texts[random.IntN(len(texts)-8)])
		for range random.IntN(3) {
			at := random.IntN(len(text) + 1)
			text = append(text[:at:at], append([]byte{alphabet[random.IntN(len(alphabet))]}, text[min(at+random.IntN(2), len(text)):]...)...)
		}
		texts = append(texts, string(text))
	}
	engine, err := wasm.New(wasm.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer engine.Close()
	for _, reader := range jsonReaders {
		t.Run(reader.language, func(t *testing.T) {
			v, err := engine.Load(t.Context(), sdk.Module{Name: "json", Code: reader.compile(t), Fuel: 100_000_000})
			if err != nil {
				t.Fatal(err)
			}
			defer v.(*wasm.Validator).Close()
			for _, text := range texts {
				err := v.Validate(t.Context(), sdk.Write{Ops: []sdk.WriteOp{{Kind: sdk.OpSetData, Path: "/a", Data: []byte(text)}}})
				rejection, ok := errors.AsType[*sdk.Rejection](err)
				if want := jsonForm([]byte(text)); !ok || utf8.ValidString(text) && rejection.Reason != want {
					t.Fatalf("%.200q:\n got %v\nwant %s", text, err, want)
				}
			}
		})
	}
}

// jsonForm is what the validators answer: the value, if the text is short, and its last member a, cut to 512 bytes.
func jsonForm(text []byte) string {
	value, member := "missing", "missing"
	if json.Valid(text) && depth(text) <= 100 {
		value = formOf(text)
		decoder := json.NewDecoder(bytes.NewReader(text))
		if first, _ := decoder.Token(); first == json.Delim('{') {
			for decoder.More() {
				key, _ := decoder.Token()
				var raw json.RawMessage
				if decoder.Decode(&raw) == nil && key == "a" {
					member = formOf(raw)
				}
			}
		}
	}
	if len(text) > 1000 {
		value = "long"
	}
	whole := value + " a=" + member
	return whole[:min(len(whole), 512)]
}

func depth(text []byte) (most int) {
	now := 0
	for decoder := json.NewDecoder(bytes.NewReader(text)); ; {
		token, err := decoder.Token()
		if err != nil {
			return most
		}
		switch token {
		case json.Delim('{'), json.Delim('['):
			now++
		case json.Delim('}'), json.Delim(']'):
			now--
		}
		most = max(most, now)
	}
}

func formOf(text []byte) string {
	var out strings.Builder
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	put(&out, decoder)
	return out.String()
}

func put(out *strings.Builder, decoder *json.Decoder) {
	token, _ := decoder.Token()
	switch token := token.(type) {
	case json.Delim:
		out.WriteString(token.String())
		for decoder.More() {
			if token == '{' {
				key, _ := decoder.Token()
				fmt.Fprintf(out, "%x:", key)
			}
			put(out, decoder)
			out.WriteString(",")
		}
		_, _ = decoder.Token()
		out.WriteString(".")
	case string:
		fmt.Fprintf(out, "'%x", token)
	case json.Number:
		if n, err := strconv.ParseInt(token.String(), 10, 64); err == nil {
			fmt.Fprint(out, n)
			return
		}
		out.WriteString("number")
	case nil:
		out.WriteString("null")
	default:
		fmt.Fprint(out, token)
	}
}
