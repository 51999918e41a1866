package render

import (
	"encoding/json"
	"fmt"
	"math/big"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// The scalars of generated documents. Those of YAML also occur as strings.
var (
	jsonScalars = strings.Fields(`0 -0 0.0 1 -12 1.10 1e6 1E-5 2.5e+3 12345678901234567891 true false null`)
	yamlScalars = append(strings.Fields(`0644 0o17 08 00 0x1F 0b11 +1 1_000 .5 -.5 5. .inf .NaN no Off yes on y N True ~ 12:30
		2026-01-02 2026-01-02T03:04:05Z word 10.0.0.1 10s`), append(jsonScalars, "!secret db", `!vault "a b"`, "!!float 1",
		"!!binary aGk=", "!!str 12", "2001-12-14 21:59:43.10 -5")...)
	fragments = []string{"a", " ", "\n", "\n", "\t", "\r", ": ", "#", "- ", "|", "'", `"`, `\`, "茶", "<<", "=", "---", "\u0085", "\u2028", "\x00"}
)

// generator writes random documents in the syntax that JSON and YAML share, with scalars of either.
type generator struct {
	*rand.Rand
	scalars []string
}

func (g generator) pick(list []string) string { return list[g.IntN(len(list))] }

func (g generator) scalar() string {
	text := g.pick(yamlScalars)
	switch g.IntN(3) {
	case 0:
		return g.pick(g.scalars)
	case 1:
		text = ""
		for range g.IntN(5) {
			text += g.pick(fragments)
		}
	}
	encoded, _ := json.Marshal(text)
	return strings.ReplaceAll(string(encoded), "\u0085", `\u0085`)
}

func (g generator) document(depth int) string {
	var items []string
	switch kind := g.IntN(3); {
	case kind == 0 || depth == 0:
		return g.scalar()
	case kind == 1:
		for range g.IntN(4) {
			items = append(items, g.document(depth-1))
		}
		return "[" + strings.Join(items, " , ") + " ]"
	}
	for i := range g.IntN(4) {
		key := strconv.Quote(fmt.Sprint("k", i))
		if other := g.scalar(); i == 0 && (other[0] == '"' || len(g.scalars) > len(jsonScalars)) {
			key = other
		}
		items = append(items, key+" : "+g.document(depth-1))
	}
	return "{" + strings.Join(items, " , ") + " }"
}

// doubtful matches the scalars above that are strings in YAML 1.2, and no strings in YAML 1.1.
var doubtful = regexp.MustCompile(`^(no|Off|yes|on|y|N|12:30|=|2001-.*)$`)

// meaning returns what the library reads. It keeps tags, and tells doubtful scalars from strings.
func meaning(t *testing.T, text string) any {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return meaningOf(document.Content[0])
}

func meaningOf(n *yaml.Node) any {
	items, fields := []any{}, map[any]any{}
	for i, child := range n.Content {
		if items = append(items, meaningOf(child)); n.Kind == yaml.MappingNode && i%2 == 1 {
			fields[items[i-1]] = items[i]
		}
	}
	value, isNumber := new(big.Rat).SetString(n.Value)
	switch tag := n.ShortTag(); {
	case n.Kind == yaml.SequenceNode:
		return items
	case n.Kind == yaml.MappingNode:
		return fields
	case tag == "!!null":
		return nil
	case tag == "!!bool":
		return strings.EqualFold(n.Value, "true")
	case n.Style == 0 && doubtful.MatchString(n.Value):
		return "unquoted " + n.Value
	case (tag == "!!int" || tag == "!!float") && isNumber:
		return tag + " " + value.String()
	}
	return n.ShortTag() + " " + n.Value
}

func TestGeneratedDocumentsKeepTheirValues(t *testing.T) {
	for _, trip := range []struct {
		pipeline string
		scalars  []string
	}{
		{"yaml .Data | toYAML", yamlScalars},
		{"yaml .Data | toYAML | yaml | toYAML", yamlScalars},
		{"json .Data | toYAML", jsonScalars},
		{"json .Data | toJSON", jsonScalars},
		{"json .Data | toJSONPretty | json | toJSON", jsonScalars},
		{"json .Data | toYAML | yaml | toJSON", jsonScalars},
	} {
		parsed := mustParse(t, "{{"+trip.pipeline+"}}")
		for seed := range uint64(400) {
			document := generator{rand.New(rand.NewPCG(seed, 0)), trip.scalars}.document(3)
			got, err := parsed.Render(t.Context(), flatTree{".": document}, nil)
			for _, end := range []string{"", "\n\n"} { // what follows in the template must not change a value
				output := strings.ReplaceAll(string(got), "\u0085", `\u0085`) + end
				if err != nil || !reflect.DeepEqual(meaning(t, output), meaning(t, document)) {
					t.Fatalf("%s, seed %d: %s has become %q: %v", trip.pipeline, seed, document, output, err)
				}
			}
		}
	}
}
