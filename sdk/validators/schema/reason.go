package schema

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

var (
	english       = message.NewPrinter(language.English)
	pointerEscape = strings.NewReplacer("~", "~0", "/", "~1")
)

const (
	maxPlaces   = 5   // that a reason names
	maxFaults   = 3   // that it names at one place
	placeBytes  = 190 // of the text about one place among several
	reasonBytes = 420 // of the texts about several places; the server cuts a reason at 512, with the path
)

// reason describes the errors at the first few places: the deepest first, and then by their names. It sorts them, because
// the library reports them in the order of a map. It returns "" for nil.
func reason(err error) string {
	if err == nil {
		return ""
	}
	fault, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return oneLine(err.Error())
	}
	found := findings{}.of(fault)
	if len(found) == 1 {
		return found[0].describe()
	}
	text := shorten(found[0].describe())
	for i := 1; i < len(found); i++ {
		next := "; " + shorten(found[i].describe())
		if i == maxPlaces || len(text)+len(next) > reasonBytes {
			return text + "; and more"
		}
		text += next
	}
	return text
}

// shorten leaves out the middle of a long text, where it quotes a value or an enum.
func shorten(text string) string {
	if len(text) <= placeBytes {
		return text
	}
	return strings.ToValidUTF8(text[:placeBytes*2/3]+"…"+text[len(text)-placeBytes/3:], "")
}

// finding holds what is wrong at one place: one error, or two other findings.
type finding struct {
	place  []string
	what   jsonschema.ErrorKind
	joined [2]*finding
}

func (f *finding) join(other *finding) *finding {
	return &finding{place: f.place, joined: [2]*finding{f, other}}
}

func (f *finding) compare(other *finding) int {
	return cmp.Or(cmp.Compare(len(other.place), len(f.place)), slices.CompareFunc(f.place, other.place, compareTokens))
}

// compareTokens puts the indexes of a list in their order.
func compareTokens(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

func (f *finding) describe() string {
	var texts []string
	seen := map[*finding]bool{}
	for todo := []*finding{f}; len(todo) > 0; todo = todo[1:] {
		switch each := todo[0]; {
		case seen[each]:
		case each.what == nil:
			todo = append(todo, each.joined[:]...)
		default:
			if extra, ok := each.what.(*kind.AdditionalProperties); ok {
				slices.Sort(extra.Properties)
			}
			texts = append(texts, describeKind(each.what))
		}
		seen[todo[0]] = true
	}
	place := ""
	for _, token := range f.place {
		place += "/" + pointerEscape.Replace(token)
	}
	slices.Sort(texts)
	texts = slices.Compact(texts)
	return cmp.Or(place, "/") + " " + strings.Join(texts[:min(len(texts), maxFaults)], "; ")
}

func describeKind(what jsonschema.ErrorKind) string {
	if _, forbidden := what.(*kind.FalseSchema); forbidden {
		return "is not allowed"
	}
	return oneLine(what.LocalizedString(english))
}

// findings remembers the findings of each error with causes, because the errors of an evaluation share causes.
type findings map[*jsonschema.ValidationError][]*finding

// of returns the first findings of an error in their order: at least one, and at most one more than a reason names.
func (known findings) of(fault *jsonschema.ValidationError) (found []*finding) {
	if len(fault.Causes) == 0 {
		return []*finding{{place: fault.InstanceLocation, what: fault.ErrorKind}}
	}
	if known[fault] != nil {
		return known[fault]
	}
	combine := allFindings
	switch fault.ErrorKind.(type) {
	case *kind.PropertyNames:
		return []*finding{{what: fault.ErrorKind}} // the library overwrites the place with its later work
	case *kind.AnyOf, *kind.OneOf, *kind.Contains, *kind.MinContains:
		combine = closestFindings
	}
	for _, cause := range fault.Causes {
		found = combine(found, known.of(cause))
	}
	known[fault] = found
	return found
}

// allFindings merges more findings into found.
func allFindings(found, more []*finding) []*finding {
	for _, f := range more {
		i, same := slices.BinarySearchFunc(found, f, (*finding).compare)
		if same {
			found[i] = found[i].join(f)
		} else {
			found = slices.Insert(found, i, f)
		}
	}
	return found[:min(len(found), maxPlaces+1)]
}

// closestFindings returns those of two alternatives that the author has more likely meant: the deeper, or else the fewer.
func closestFindings(found, other []*finding) []*finding {
	if found == nil {
		return other
	}
	switch order := cmp.Or(cmp.Compare(len(other[0].place), len(found[0].place)), cmp.Compare(len(found), len(other)), found[0].compare(other[0])); {
	case order < 0:
		return found
	case order > 0:
		return other
	}
	return append([]*finding{found[0].join(other[0])}, found[1:]...)
}
