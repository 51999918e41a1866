package bundle

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// schemaAt returns the place of the schema that the user means with a file and the text behind its #.
func (f *file) schemaAt(fragment string) (place, error) {
	whole := place{file: f}
	switch {
	case strings.HasPrefix(fragment, "/"):
		if _, ok := (place{f, fragment}).value(); !ok {
			return whole, fmt.Errorf("the file has no part %s", fragment)
		}
		return place{f, fragment}, nil
	case field(f.value, "kind") == "CustomResourceDefinition":
		return f.versionOfCRD(fragment)
	case field(f.value, "openapi") != nil:
		return whole, f.chooseOneOf("/components/schemas")
	case field(f.value, "swagger") != nil:
		return whole, f.chooseOneOf("/definitions")
	case fragment != "":
		return whole, errors.New("a JSON pointer must follow the #, such as #/$defs/NAME")
	}
	return whole, nil
}

// chooseOneOf returns the error for an OpenAPI file, which has its schemas at a pointer.
func (f *file) chooseOneOf(pointer string) error {
	value, _ := place{f, pointer}.value()
	schemas, _ := value.(map[string]any)
	example := append(slices.Sorted(maps.Keys(schemas)), "NAME")[0]
	return fmt.Errorf("it describes an API, and is no schema: name one of its schemas, such as '%s#%s/%s'", f.name, pointer, example)
}

// versionOfCRD returns the schema of a version. The name can be "" if all versions have the same one.
func (f *file) versionOfCRD(wanted string) (place, error) {
	versions, _ := field(field(f.value, "spec"), "versions").([]any)
	var names []string
	var found []place
	for i, version := range versions {
		at, name := place{f, "/spec/versions/" + strconv.Itoa(i) + "/schema/openAPIV3Schema"}, fmt.Sprint(field(version, "name"))
		if _, ok := at.value(); ok {
			if names = append(names, name); wanted == "" || wanted == name {
				found = append(found, at)
			}
		}
	}
	if shared := (place{f, "/spec/validation/openAPIV3Schema"}); len(names) == 0 { // of apiextensions.k8s.io/v1beta1
		if _, ok := shared.value(); !ok {
			return shared, errors.New("the CustomResourceDefinition has no openAPIV3Schema")
		}
		return shared, nil
	}
	differs := func(other place) bool {
		a, _ := found[0].value()
		b, _ := other.value()
		return !reflect.DeepEqual(a, b)
	}
	if len(found) == 0 || slices.ContainsFunc(found, differs) {
		return place{}, fmt.Errorf("it has the schemas of the versions %s: name one, such as '%s#%s'", strings.Join(names, ", "), f.name, names[0])
	}
	return found[0], nil
}

// partInBranch matches the place at which a branch describes a field or an item. Only the part outside the branch says
// whether that value can be null.
var partInBranch = regexp.MustCompile(`/(allOf|anyOf|oneOf|not)/(.*/)?(properties/[^/]+|items)$`)

// spareNull rewrites a part of a CRD that can be null, because Kubernetes applies none of its branches to null.
func spareNull(object map[string]any) {
	branches := map[string]any{}
	for _, key := range []string{"allOf", "anyOf", "oneOf", "not"} {
		if object[key] != nil {
			branches[key] = object[key]
			delete(object, key)
		}
	}
	if len(branches) > 0 {
		object["if"], object["else"] = map[string]any{"type": "null"}, branches
	}
}
