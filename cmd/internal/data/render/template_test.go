package render

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// flatTree is /web and its children.
type flatTree map[string]string

func (flatTree) Root() string              { return "/web" }
func (t flatTree) Data(name string) []byte { return []byte(t[name]) }

func (t flatTree) Has(name string) bool {
	_, ok := t[name]
	return ok
}

func (t flatTree) Children(string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(t)), func(name string) bool { return name == "." })
}

func mustParse(t *testing.T, text string) *Template {
	t.Helper()
	parsed, err := Parse("test", text)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

// wantOutputs renders each template with $c as the document. An output that begins with "error: " is part of an error.
func wantOutputs(t *testing.T, parser, document string, outputs map[string]string) {
	t.Helper()
	for text, want := range outputs {
		got, err := mustParse(t, "{{$c := "+parser+" .Data}}"+text).Render(t.Context(), flatTree{".": document, "zone": "b"}, func(string) {})
		if message, fails := strings.CutPrefix(want, "error: "); fails {
			if err == nil || !strings.Contains(err.Error(), message) {
				t.Errorf("%s %s: output %q and error %v, want the error %q", parser, text, got, err, message)
			}
		} else if err != nil || string(got) != want {
			t.Errorf("%s %s: output %q and error %v, want %q", parser, text, got, err, want)
		}
	}
}

const settings = `{"off": 0, "weight": 0.0, "port": 8080, "low": 900, "ratio": 0.1, "version": 1.10, "big": 12345678901234567891,
"million": 1e6, "name": "shop", "tls": false, "none": null, "list": ["a", 0, null, 2.50]}`

func TestNumbersAreNumbers(t *testing.T) {
	for _, parser := range []string{"json", "yaml"} {
		wantOutputs(t, parser, settings, map[string]string{
			`{{if $c.off}}on{{else}}off{{end}} {{if $c.weight}}on{{else}}off{{end}} {{if $c.ratio}}on{{end}}`: "off off on",

			`{{not $c.off}} {{and $c.weight 1}}`:                                     "true 0.0",
			`{{gt $c.port 1024}} {{lt $c.low $c.port}} {{le 900 $c.low}}`:            "true true true",
			`{{eq $c.ratio 0.1}} {{gt $c.version 1}} {{ge $c.off 0.5}}`:              "true true false",
			`{{eq $c.port 80 8080}} {{ne $c.off 0}} {{eq $c.million 1000000}}`:       "true false true",
			`{{lt $c.low "1024"}} {{gt $c.big "12345678901234567890"}}`:              "true true",
			`{{printf "%d %05d %x %d %d" $c.port $c.off $c.port $c.million $c.big}}`: "8080 00000 1f90 1000000 12345678901234567891",
			`{{printf "%.2f %.1f" $c.ratio $c.port}}`:                                "0.10 8080.0",
			`{{index $c.list $c.off.Int64}}`:                                         "a",
			`{{printf "%d" $c.ratio}}`:                                               `error: the format "%d" does not fit its operands (a number)`,
			`{{printf "%d" $c.name}}`:                                                "error: (a string)",
			`{{gt $c.name 1}}`:                                                       "error: cannot compare a string with a number",
		})
	}
}

func TestTemplatesThatUseNumbersAsTextKeepTheirOutput(t *testing.T) {
	wantOutputs(t, "json", settings, map[string]string{
		`{{$c.weight}} {{$c.version}} {{$c.big}} {{$c.million}}`:          "0.0 1.10 12345678901234567891 1e6",
		`{{eq $c.port "8080"}} {{eq $c.off "0"}} {{eq $c.version "1.1"}}`: "true true false",
		`{{printf "%s %q %5v %s" $c.port $c.version $c.off $c.weight}}`:   `8080 "1.10"     0 0.0`,
		`{{print $c.off $c.off $c.port 1 2}} {{printf "100%%%s" "!x%!"}}`: "0080801 2 100%!x%!",
		`{{len $c.port}} {{slice $c.port 0 2}} {{$c.port.String}}`:        "4 80 8080",
		`{{printf "%s!" "50%"}}`:                                              "50%!",
		`{{gt $c.port.Int64 1024}} {{lt $c.ratio.Float64 0.5}}`:               "true true",
		`{{eq $c.none nil}} {{eq $c.none "a"}} {{eq $c.tls false}}`:           "true false true",
		`{{eq (index $c "x") 1}} {{lt "10" "9"}} {{eq (index "a" 0) 'a'}}`:    "false true true",
		`{{toJSON $c.list}} {{toJSON $c.weight}} {{printf "%d%%" (len "a")}}`: `["a",0,null,2.50] 0.0 1%`,
	})
}

func TestFunctions(t *testing.T) {
	wantOutputs(t, "json", "\ufeff"+settings, map[string]string{
		`{{index $c "size" | default 4}} {{default 4 $c.off}} {{default true $c.tls}} {{default "x" $c.none}}`: "4 0 false x",

		`{{.Get "zone" | default "a"}} {{.Get "rack" | default "a"}}`: "b a",
		`{{.Get "/web/zone"}}`:  "error: must be relative to /web",
		`{{json "[1,]"}}`:       "error: byte 4: invalid character",
		`{{default 4 $c.size}}`: `error: index MAP "KEY" | default VALUE`,
		`{{split "," "a,b" | join ";"}} {{join "," .Children}}`: "a;b b",
		`{{join "," $c.off}}`:      "error: join needs a list, not a number",
		`{{toYAML $c.list}}`:       "- a\n- 0\n- null\n- 2.50",
		`{{toJSONPretty $c.list}}`: "[\n  \"a\",\n  0,\n  null,\n  2.50\n]",
	})
	wantOutputs(t, "yaml", "base: &b {mode: '0644', day: 2026-01-02, 80: '1'}\r\nweb:\r\n  <<: *b\r\n  on: true\r\n", map[string]string{
		`{{toJSON $c.web}}`: `{"80":"1","day":"2026-01-02","mode":"0644","on":true}`,
	})
	wantOutputs(t, "yaml", "a: 1\n---\nb: 2\n", map[string]string{"": "error: more than one YAML document"})
	wantOutputs(t, "yaml", "a: &a [*a]", map[string]string{"": "error: 1000 levels"})
	wantOutputs(t, "yaml", "a: 1\na: 2", map[string]string{"": "error: line 2: a key must be"})
	wantOutputs(t, "yaml", "{a: 1, <<: [{a: 2, b: 2}, {b: 3, c: 3}]}", map[string]string{"{{toJSON $c}}": `{"a":1,"b":2,"c":3}`})
	wantOutputs(t, "yaml", "# only a comment\n", map[string]string{"{{toJSON $c}}": "null"})
}

func TestAliasesCannotExpandWithoutLimit(t *testing.T) {
	document := "a0: &a0 x\n"
	for i := range 30 {
		document += fmt.Sprintf("a%d: &a%[1]d [*a%[2]d, *a%[2]d]\n", i+1, i)
	}
	if _, err := (yamlKeys{}).parse(document); err == nil || !strings.Contains(err.Error(), "more than 2000000 values") {
		t.Errorf("the error is %v", err)
	}
}

func TestTemplatesAsWindowsSavesThem(t *testing.T) {
	for saved, want := range map[string]string{
		"\uFEFFä{{1}}\r\n": "ä1\r\n",
		"\xff\xfe\xe4\x00{\x00{\x001\x00}\x00}\x00\r\x00\n\x00": "ä1\r\n",
	} {
		parsed, err := Parse("test", saved)
		if err != nil {
			t.Fatalf("%q: %v", saved, err)
		}
		if got, err := parsed.Render(t.Context(), flatTree{".": ""}, nil); err != nil || string(got) != want {
			t.Errorf("%q: %q, %v", saved, got, err)
		}
	}
	for _, saved := range []string{"a\x00{\x00{\x00.\x00}\x00}\x00", "{{\"M\xfcnchen\"}}"} {
		if _, err := Parse("test", saved); err == nil || !strings.Contains(err.Error(), "save the file as UTF-8") {
			t.Errorf("%q: the error is %v", saved, err)
		}
	}
}

// slowTree takes a second for each lookup.
type slowTree struct{ flatTree }

func (slowTree) Has(string) bool {
	time.Sleep(time.Second)
	return true
}

func TestRenderingWithoutOutputEnds(t *testing.T) {
	for _, text := range []string{
		`{{with 1}}{{if 0}}{{else}}{{range 100}}{{$x := $.Has "a"}}{{end}}{{end}}{{end}}`,
		`{{define "again"}}{{$x := .Has "a"}}{{template "again" .Child "a"}}{{end}}{{template "again" .}}`,
	} {
		synctest.Test(t, func(t *testing.T) {
			if _, err := mustParse(t, text).Render(t.Context(), slowTree{}, nil); !strings.Contains(fmt.Sprint(err), errTooSlow.Error()) {
				t.Errorf("%s: the error is %v", text, err)
			}
			ctx, interrupt := context.WithCancel(t.Context())
			time.AfterFunc(3*time.Second, interrupt)
			if _, err := mustParse(t, text).Render(ctx, slowTree{}, nil); !strings.Contains(fmt.Sprint(err), "canceled") {
				t.Errorf("%s: after an interrupt, the error is %v", text, err)
			}
		})
	}
}

func TestGrowingVariableIsStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that a busy machine does not reach the deadline first
		wantOutputs(t, "json", "1", map[string]string{`{{$x := "a"}}{{range 27}}{{$x = print $x $x}}{{end}}`: "error: exceeds 64 MiB"})
	})
}

func TestRecursionIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const shorten = `{{define "r"}}{{if .}}{{range 1}}{{template "r" slice $ 1}}{{end}}{{end}}{{end}}`
		wantOutputs(t, "json", "1", map[string]string{
			`{{define "r"}}{{range .Children}}{{template "r" $}}{{end}}{{end}}{{template "r" .}}`: "error: with the same value",
			`{{define "r"}}{{$held := json .Data}}{{template "r" .}}{{end}}{{template "r" .}}`:    "error: with the same value",
			`{{define "r"}}{{template "r" add . 1}}{{end}}{{template "r" 1}}`:                     "error: more than 1000 times",

			shorten + `{{template "r" printf "%999s" ""}}ok`:                                                        "ok",
			shorten + `{{template "r" printf "%1000s" ""}}ok`:                                                       "error: more than 1000 times",
			`{{define "r"}}{{range 2}}{{break}}{{end}}{{end}}{{range 2000}}{{template "r" $}}{{continue}}{{end}}ok`: "ok",
		})
	})
}

func TestPipelineCannotGrowATextWithoutLimit(t *testing.T) {
	half := strings.Repeat("a", maxOutput/2+1)
	for _, name := range []string{"html", "js", "urlquery", "println"} {
		if _, err := functions(nil)[name].(func(...any) (string, error))(half, half); err != errTooLong {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
	if _, err := join(half, []string{"", "", ""}); err != errTooLong {
		t.Errorf("join: the error is %v", err)
	}
}

func TestAliasesCannotGrowADocumentWithoutLimit(t *testing.T) {
	document := "- &a " + strings.Repeat("a", 1<<20) + strings.Repeat("\n- *a", 10_000)
	wantOutputs(t, "yaml", document, map[string]string{"{{toJSON $c}}": "error: 64 MiB", `{{join "" $c}}`: "error: 64 MiB"})
}

func TestOnlyAServiceMayLackItsNode(t *testing.T) {
	for text, want := range map[string]error{`{{.Get "a"}}`: ErrNoRoot, `{{json .Data}}`: ErrNoRoot, `{{range .Instances}}{{end}}`: nil} {
		if _, err := mustParse(t, text).Render(t.Context(), flatTree{}, nil); err != want {
			t.Errorf("%s: the error is %v, want %v", text, err, want)
		}
	}
}

func TestInstancesWithoutAValidAddressAreLeftOut(t *testing.T) {
	for record, want := range map[string]string{
		`"10.0.0.1","port":80`:                       "10.0.0.1:80",
		`"web_1.shop-a.example.","sslPort":443`:      "web_1.shop-a.example.:443",
		`"fe80::1%eth0","port":80`:                   "[fe80::1%eth0]:80",
		`"[::1]","port":80`:                          "[::1]:80",
		`"::1"`:                                      "::1",
		`"web:8080"`:                                 "web:8080",
		`"10.0.0.1 ","port":80`:                      "",
		`"10.0.0.1\n","port":80`:                     "",
		`"a; } server { listen 8099; #","port":80`:   "",
		`"fe80::1%a; } server { listen 1;","port":1`: "",
		`"web:80; }"`:                                "",
		`"10.0.0.256","port":80`:                     "",
		`"-oProxyCommand","port":80`:                 "",
		`"web","port":65536`:                         "",
		`"web","port":-1`:                            "",
	} {
		var warnings []string
		parsed, tree := mustParse(t, "{{range .Instances}}{{.HostPort}}{{end}}"), flatTree{"a": fmt.Sprintf(`{"id":"a","address":%s}`, record)}
		for range 2 {
			got, err := parsed.Render(t.Context(), tree, func(message string) { warnings = append(warnings, message) })
			if err != nil || string(got) != want {
				t.Errorf("%s: output %q and error %v, want %q", record, got, err, want)
			}
		}
		if warned := len(warnings) == 1 && strings.Contains(warnings[0], "/web/a"); warned != (want == "") {
			t.Errorf("%s: two renderings have warned %q", record, warnings)
		}
	}
}
