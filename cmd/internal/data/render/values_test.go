package render

import (
	"fmt"
	"testing"
)

func TestNullIsNeverWritten(t *testing.T) {
	const cure = "error: the value is null or missing; add: | default VALUE"
	for _, parser := range []string{"json", "yaml"} {
		wantOutputs(t, parser, settings, map[string]string{
			`{{$c.none}}`: cure, `{{index $c "x"}}`: cure, `{{print "a" $c.none}}`: cure, `{{println $c.none}}`: cure,
			`{{printf "%v" $c.none}}`: cure, `{{html $c.none}}`: cure, `{{js $c.none}}`: cure, `{{urlquery $c.none}}`: cure,
			`{{join "," $c.list}}`: cure, `{{toUpper $c.none}}`: cure, `{{base64Encode $c.none}}`: cure, `{{add 1 $c.none}}`: cure,
			`{{range $c.list}}{{.}}{{end}}`: cure, `{{len $c.none}}`: cure, `{{split "," $c.none}}`: cure,

			`{{$c}}`:                  "error: cannot print a map; use range",
			`{{printf "%v" $c.list}}`: "error: cannot print a list",
			`{{$x := $c.none}}{{$x | default "a"}} {{"<no value>"}} {{printf "%T" $c.list}}`: "a <no value> []interface {}",
		})
	}
}

func TestOrDoesNotReplaceAValue(t *testing.T) {
	const cure = "error: to keep it, write: VALUE | default FALLBACK"
	wantOutputs(t, "json", settings, map[string]string{
		`{{or $c.off 100}}`: cure, `{{or (index $c "weight") $c.port}}`: cure, `{{5 | or $c.off}}`: cure, `{{or $c.tls true}}`: cure,
		`{{$x := or $c.none $c.off 1}}`: cure, `{{with or $c.off 1}}{{.}}{{end}}`: cure, `{{if gt (or $c.off 9) 5}}{{end}}`: cure,
		`{{(or $c.off $c.port).String}}`: cure, `{{define "t"}}{{end}}{{template "t" or $c.off 1}}`: cure,

		`{{or $c.none $c.off}} {{or $c.port $c.off 1}} {{or 0 nil "" 1}} {{or 1 (fail "x") 2}} {{or $c.off 0}}`: "0 8080 1 1 0",
		`{{if or $c.off $c.port}}a{{end}}{{if and (or $c.off 1) 1}}b{{end}}{{not (or $c.off $c.tls)}}`:          "abtrue",
		`{{with $c.off}}a{{else}}b{{end}} {{or $c.tls (eq 1 1)}} {{or (and $c.tls "https") "http"}}`:            "b true http",
	})
}

func TestWithDoesNotSkipAValue(t *testing.T) {
	const cure = `error: to keep it, write: with VALUE | default "" | print`
	for _, word := range []string{"off", "no", "N", "0", "false"} {
		wantOutputs(t, "yaml", "{a: "+word+", b: x}", map[string]string{
			`{{with $c.a}}{{$c.a}}{{end}}`:                                       cure,
			`{{$v := $c.a}}{{with $v}}{{$v}}{{end}}`:                             cure,
			`{{with index $c "a"}}{{index $c "a"}}{{end}}`:                       cure,
			`{{with $c.a}}{{.}}{{end}}`:                                          cure,
			`{{with index $c "a" | default "on"}}{{printf "%v" .}}{{end}}`:       cure,
			`{{with $c.a}}{{.}}{{else}}on{{end}}`:                                cure,
			`{{with index $c "x"}}x{{else with $c.a}}{{.}}{{end}}`:               cure,
			`{{with $v := $c.a}}{{with $c.b}}{{$v}}{{end}}{{end}}`:               cure,
			`{{with $c.a}}{{if $c.b}}{{. | toUpper}}{{end}}{{end}}`:              cure,
			`{{with and $c.b $c.a}}{{.}}{{end}}`:                                 cure,
			`{{with (or (index $c "x") $c.a)}}{{.}}{{end}}`:                      cure,
			`{{define "t"}}{{.}}{{end}}{{with $c.a}}{{template "t" .}}{{end}}`:   cure,
			`{{define "t"}}{{with .}}{{.}}{{end}}{{end}}{{template "t" $c.a}}`:   cure,
			`{{range $c}}{{with .}}{{.}}{{end}}{{end}}`:                          cure,
			`{{with $c.a}}{{range $c.b | split ","}}{{else}}{{.}}{{end}}{{end}}`: cure,

			`{{with index $c "a" | default "" | print}}a {{.}}{{end}}`: "a " + word,
			`-{{with index $c "x" | default "" | print}}{{.}}{{end}}`:  "-",
			`-{{with index $c "x"}}{{.}}{{end}}`:                       "-",
			`-{{with $c.a}}{{.cert}}{{index . "key"}}{{end}}`:          "-",
			`-{{with $c.a}}{{range .}}{{.}}{{end}}{{end}}`:             "-",
			`-{{with $c.a}}{{with $c.b}}{{.}}{{end}}{{end}}`:           "-",
			`-{{with and $c.a $c.b}}{{.}}{{end}}`:                      "-",
			`-{{with (and $c.a $c.b)}}{{.}}{{end}}`:                    "-",
			`-{{with $c.b | and $c.a}}{{.}}{{end}}`:                    "-",
		})
	}
	wantOutputs(t, "yaml", "{a: off, b: on}", map[string]string{
		`{{with $c.b}}{{.}}{{end}}`:      "on",
		`{{range $c.a}}{{.}}{{end}}`:     "error: 'range' needs a list or a map",
		"\n{{with $c.a}}{{.}}{{end}}":    `error: test:2:7: executing "test": 'with' would skip the value off;`,
		`-{{range index $c "x"}}{{end}}`: "-",
	})
}

func TestErrorNamesTheLineAndQuotesOnlyTheUsersText(t *testing.T) {
	wantOutputs(t, "json", settings, map[string]string{
		"\n\n{{$c.none}}":          `error: test:3:2: executing "test": the value is null`,
		"\n{{or $c.off 1}}":        `error: test:2:7: executing "test": 'or' would replace the value 0;`,
		`{{json (or $c.name "")}}`: `error: at <json (or ($c.name) "")>`,
	})
}

func TestSwitchesOfYAML(t *testing.T) {
	const test = `{{if $c.a}}allow{{else}}deny{{end}} {{not $c.a}} {{eq $c.a false}} {{$c.a}} {{$c.a | default 1}} {{len $c.a}}`
	for _, word := range []string{"no", "No", "NO", "off", "Off", "n"} {
		wantOutputs(t, "yaml", "a: "+word, map[string]string{
			test:                         fmt.Sprint("deny true true ", word, " ", word, " ", len(word)),
			`{{eq $c.a "` + word + `"}}`: "true",
			`{{or $c.a $c.a}}`:           "error: | default",
			`{{toJSON $c}}`:              "error: quote it, or write true, false",
			`{{index $c $c.a}}`:          "error: (print VALUE)",
		})
	}
	wantOutputs(t, "yaml", "a: on", map[string]string{test: "allow false false on on 2"})
	wantOutputs(t, "yaml", "a: 'no'", map[string]string{`{{if $c.a}}{{toJSON $c.a}}{{end}}`: `"no"`})
}

func TestNumbersAndTagsOfYAML(t *testing.T) {
	const document = `{mode: 0644, ratio: .5, mask: 0x1F, many: 1_000, hour: 03, zero: 0x0, far: .inf, day: 2026-01-02,
key: !secret db, bytes: !!binary aGk=, set: !!set {a}, ports: {80: a, "81": b, on: c}}`
	wantOutputs(t, "yaml", document, map[string]string{
		`{{$c.mode}} {{$c.ratio}} {{$c.mask}} {{$c.bytes}} {{trim $c.day}} {{index $c.ports "80"}}`:      "0644 .5 0x1F hi 2026-01-02 a",
		`{{toJSON $c.ratio}} {{toJSON $c.mask}} {{toJSON $c.many}} {{toJSON $c.hour}}`:                   "0.5 31 1000 3",
		`{{gt $c.mask 30}} {{printf "%d %.2f" $c.mask $c.ratio}} {{not $c.zero}} {{not (yaml "0x0e1")}}`: "true 31 0.50 true false",
		`{{toYAML $c.mode}} {{toYAML $c.key}} {{toYAML $c.ports}}`:                                       "0644 !secret db 80: a\n\"81\": b\non: c",

		`{{toJSON $c.mode}}`: "error: no certain meaning", `{{toJSON $c.far}}`: "error: no certain meaning",
		`{{add 1 $c.mode}}`: "error: octal", `{{printf "%x" $c.mode}}`: "error: does not fit",
		`{{$c.key}}`: "error: tag !secret", `{{toJSON $c.key}}`: "error: tag !secret", `{{toYAML $c.set}}`: "error: tag !!set",
	})
}

func TestTextIsNeverReplacedOrDropped(t *testing.T) {
	for document, want := range map[string]string{
		`{"a": 1, "a": 2}`:               `error: the key "a" is repeated`,
		"[\"caf\xe9\"]":                  "error: not valid Unicode",
		`["\ud800"]`:                     "error: not valid Unicode",
		`["\uFFFD", "` + "\ufffd" + `"]`: "[\"\ufffd\",\"\ufffd\"]",
	} {
		wantOutputs(t, "json", document, map[string]string{"{{toJSON $c}}": want})
	}
	wantOutputs(t, "print", "caf\xe9", map[string]string{
		`{{toJSON .Data}}`: "error: not valid UTF-8", `{{toUpper .Data}}`: "error: not valid UTF-8",
		`{{toJSON .Children}} {{toYAML .}}`: `["b"] !!binary Y2Fm6Q==`,
	})
	wantOutputs(t, "print", "", map[string]string{`{{toJSON .Instances}}`: "[]"})
}

func TestMetadataMayHaveNumbers(t *testing.T) {
	tree := flatTree{"a": `{"id":"a","address":"web","payload":{"@class":"Map","zone":"z","weight":0}}`}
	got, err := mustParse(t, `{{range .Instances}}{{toJSON .Metadata}}{{end}}`).Render(t.Context(), tree, nil)
	if string(got) != `{"weight":"0","zone":"z"}` {
		t.Errorf("output %q and error %v", got, err)
	}
}

func TestFunctionsOfConsulTemplate(t *testing.T) {
	wantOutputs(t, "json", settings, map[string]string{
		`{{base64Encode "a?>~"}} {{base64URLEncode "??>"}} {{base64Encode $c.port}}`:                        "YT8+fg== Pz8- ODA4MA==",
		`{{base64Decode "YT8+fg==\n"}} {{base64URLDecode "Pz8-"}}`:                                          "a?>~ ??>",
		`{{toUpper $c.name}} {{"ÄB" | toLower}} {{toTitle "my webShop"}}`:                                   "SHOP äb My WebShop",
		`{{add $c.port 1}} {{5 | subtract 2}} {{add $c.ratio 0.2}} {{add $c.big 1}} {{"7\n" | add $c.off}}`: "8081 3 0.3 12345678901234567892 7",
		`{{index $c.list (add $c.off 0)}}`:                                                                  "a",
		`{{add 1 $c.name}}`:                                                                                 "error: not a number",
		`{{base64Decode "a"}}`:                                                                              "error: illegal base64",
	})
}
