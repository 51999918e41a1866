package schema

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/message"
)

// The keywords that Kubernetes adds to JSON Schema.
const (
	kubernetes  = "x-kubernetes-"
	validations = kubernetes + "validations"
	intOrString = kubernetes + "int-or-string"
	embedded    = kubernetes + "embedded-resource"
	listType    = kubernetes + "list-type"
	listMapKeys = kubernetes + "list-map-keys"
)

// strictFormats holds the formats of OpenAPI and Kubernetes that only a strict schema checks.
var strictFormats = map[string]func(any) error{
	"int8": integer(8, true), "int16": integer(16, true), "int32": integer(32, true), "int64": integer(64, true),
	"uint8": integer(8, false), "uint16": integer(16, false), "uint32": integer(32, false), "uint64": integer(64, false),
	"byte": parsed(base64.StdEncoding.DecodeString), "cidr": parsed(netip.ParsePrefix), "mac": parsed(net.ParseMAC),
}

// integer returns the check of a format for integers of so many bits. It also checks a text, in which APIs send large ones.
func integer(bits uint, signed bool) func(any) error {
	least, limit := new(big.Int), new(big.Int).Lsh(big.NewInt(1), bits)
	if signed {
		least.Neg(limit.Rsh(limit, 1))
	}
	return func(value any) error {
		text, isText := value.(string)
		if number, ok := value.(json.Number); ok {
			text = string(number)
		} else if !isText {
			return nil
		}
		if !isText || len(text) <= maxDigits && strings.Trim(text, "-0123456789") == "" {
			if n, ok := new(big.Rat).SetString(text); ok && n.IsInt() && n.Num().Cmp(least) >= 0 && n.Num().Cmp(limit) < 0 {
				return nil
			}
		}
		return errors.New("it is no integer in that range")
	}
}

// parsed returns the check of a format for the texts that a function can parse.
func parsed[T any](parse func(string) (T, error)) func(any) error {
	return func(value any) (err error) {
		if text, ok := value.(string); ok {
			_, err = parse(text)
		}
		return err
	}
}

// tighten makes a subschema check the keywords of OpenAPI and Kubernetes in its source. It returns a keyword that
// makes a difference, or "".
func tighten(s subschema, source map[string]any) (keyword string) {
	if source["nullable"] == true && (s.Types != nil || source[intOrString] == true) {
		keyword = "nullable"
	}
	if source[intOrString] == true && s.Types == nil {
		s.Types = new(jsonschema.Types)
		s.Types.Add("integer")
		s.Types.Add("string")
		keyword = intOrString
	}
	if source["nullable"] == true && s.Types != nil {
		s.Types.Add("null")
	}
	if name, _ := source["format"].(string); strictFormats[name] != nil {
		s.Format, keyword = &jsonschema.Format{Name: name, Validate: strictFormats[name]}, "format"
	}
	if source[embedded] == true {
		s.Required, keyword = append(s.Required, "apiVersion", "kind"), embedded
	}
	switch keys, _ := source[listMapKeys].([]any); {
	case source[listType] == "set":
		s.UniqueItems, keyword = true, listType
	case source[listType] == "map" && len(keys) > 0:
		s.Extensions, keyword = append(s.Extensions, newUniqueKeys(s, keys)), listType
	}
	if source[CRDKeyword] == true {
		keyword = CRDKeyword
	}
	if source[validations] != nil {
		return validations
	}
	return keyword
}

// replaceFormat makes a subschema check the format of a string with fits, unless that is nil.
func replaceFormat(s subschema, source map[string]any, fits func(format, text string) bool) {
	name, _ := source["format"].(string)
	if fits == nil || name == "" || strings.Contains(name, "int") && strictFormats[name] != nil {
		return
	}
	s.Format = &jsonschema.Format{Name: name, Validate: func(value any) error {
		if text, ok := value.(string); ok && !fits(name, text) {
			return errors.New("it is not valid in Kubernetes")
		}
		return nil
	}}
}

// refuseNull removes null from an enum, because in Kubernetes no entry of an enum equals null.
func refuseNull(s subschema) {
	s.Enum.Values = slices.DeleteFunc(slices.Clone(s.Enum.Values), func(value any) bool { return value == nil })
}

// uniqueKeys checks that no two objects in a list agree in all of some fields.
type uniqueKeys struct {
	names    []string
	defaults map[string]any // for the fields that an object lacks
}

func newUniqueKeys(list subschema, keys []any) uniqueKeys {
	u := uniqueKeys{defaults: map[string]any{}}
	for _, key := range keys {
		name := fmt.Sprint(key)
		u.names = append(u.names, name)
		for _, item := range []subschema{list.Items2020, asSchema(list.Items)} {
			if item != nil && item.Properties[name] != nil && item.Properties[name].Default != nil {
				u.defaults[name] = *item.Properties[name].Default
			}
		}
	}
	return u
}

// Validate implements jsonschema.SchemaExt.
func (u uniqueKeys) Validate(ctx *jsonschema.ValidatorContext, value any) {
	items, _ := value.([]any)
	first := make(map[string]int, len(items))
	var key []byte
	for i, item := range items {
		object, _ := item.(map[string]any)
		key = key[:0]
		for _, name := range u.names {
			field, given := object[name]
			if !given {
				field = u.defaults[name]
			}
			key = appendKey(key, field)
		}
		if earlier, twice := first[string(key)]; twice {
			ctx.AddError(&sameKeys{kind.UniqueItems{Duplicates: [2]int{earlier, i}}, u.names})
			return
		}
		first[string(key)] = i
	}
}

// sameKeys is the error of uniqueKeys.
type sameKeys struct {
	kind.UniqueItems
	names []string
}

// LocalizedString implements jsonschema.ErrorKind.
func (k *sameKeys) LocalizedString(*message.Printer) string {
	return fmt.Sprintf("items at %d and %d have the same %s", k.Duplicates[0], k.Duplicates[1], strings.Join(k.names, " and "))
}

var pointerUnescape = strings.NewReplacer("~1", "/", "~0", "~")

// sourceOf returns the place and the value of a subschema in its document. The value is nil for a part of a metaschema.
func sourceOf(s subschema, document any) (place string, source any) {
	place, own := strings.CutPrefix(s.Location, schemaURL+"#")
	place, err := url.PathUnescape(place)
	if !own || err != nil {
		return "", nil
	}
	for _, token := range strings.Split(place, "/")[1:] {
		switch value := document.(type) {
		case map[string]any:
			document = value[pointerUnescape.Replace(token)]
		case []any:
			i, _ := strconv.Atoi(token) // the compiler has found this item
			document = value[i]
		}
	}
	return place, document
}
