package bundle

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// file holds a file that has been read.
type file struct {
	name  string
	url   *url.URL
	text  json.RawMessage
	value any
	draft int
}

// place names a value in a file.
type place struct {
	file    *file
	pointer string
}

var (
	escape   = strings.NewReplacer("~", "~0", "/", "~1")
	unescape = strings.NewReplacer("~1", "/", "~0", "~")
)

// String implements fmt.Stringer.
func (p place) String() string { return strings.TrimSuffix(p.file.name+"#"+p.pointer, "#") }

func (p place) below(token string) place {
	return place{p.file, p.pointer + "/" + escape.Replace(token)}
}

// value returns the value at the place, and reports whether there is one.
func (p place) value() (any, bool) {
	value := p.file.value
	for _, token := range strings.Split(p.pointer, "/")[1:] {
		list, _ := value.([]any)
		if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(list) {
			value = list[i]
		} else {
			value = field(value, unescape.Replace(token))
		}
	}
	return value, value != nil
}

// field returns the value of a key of an object, or nil.
func field(value any, key string) any {
	object, _ := value.(map[string]any)
	return object[key]
}

// library reads each file once, and finds the targets of references.
type library struct {
	read  Reader
	files map[string]*file   // by their absolute paths
	named map[string]place   // by the URL of a file, an $id or an anchor
	bases map[place]*url.URL // of the files, and of the schemas with an $id
}

func newLibrary(read Reader) *library {
	return &library{read, map[string]*file{}, map[string]place{}, map[place]*url.URL{}}
}

func (l *library) open(name string) (*file, error) {
	absolute, err := filepath.Abs(name)
	if err != nil || l.files[absolute] != nil {
		return l.files[absolute], err
	}
	f := &file{name: name, url: &url.URL{Scheme: "file", Path: filepath.ToSlash(absolute)}, draft: 2020}
	if f.text, err = l.read(name); err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(f.text))
	decoder.UseNumber()
	if err := decoder.Decode(&f.value); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	declared, _ := field(f.value, "$schema").(string)
	for mark, draft := range map[string]int{"draft-04": 4, "draft-06": 6, "draft-07": 7, "2019-09": 2019} {
		if strings.Contains(declared, mark) {
			f.draft = draft
		}
	}
	l.files[absolute], l.named[f.url.String()], l.bases[place{file: f}] = f, place{file: f}, f.url
	l.index(f.value, place{file: f}, f.url)
	return f, nil
}

// index records the identifiers and the anchors in a value.
func (l *library) index(value any, at place, base *url.URL) {
	list, _ := value.([]any)
	for i, item := range list {
		l.index(item, at.below(strconv.Itoa(i)), base)
	}
	object, _ := value.(map[string]any)
	id, _ := object["$id"].(string)
	if at.file.draft == 4 {
		id, _ = object["id"].(string)
	}
	if named, err := base.Parse(id); id != "" && err == nil {
		if l.named[named.String()] = at; named.Fragment == "" {
			base, l.bases[at] = named, named
		}
	}
	for _, key := range []string{"$anchor", "$dynamicAnchor"} {
		if anchor, ok := object[key].(string); ok {
			l.named[base.String()+"#"+anchor] = at
		}
	}
	for key, item := range object {
		if key != "examples" && key != "enum" && key != "const" {
			l.index(item, at.below(key), base)
		}
	}
}

// base returns the URL against which the references at a place are resolved.
func (l *library) base(at place) *url.URL {
	for l.bases[at] == nil {
		at.pointer = at.pointer[:strings.LastIndexByte(at.pointer, '/')]
	}
	return l.bases[at]
}

var (
	errMetaschema = errors.New("the server has this schema")
	errNoPart     = errors.New("the file has no such part")
)

// resolve returns the target of a reference.
func (l *library) resolve(ref string, at place) (place, error) {
	address, fragment, _ := strings.Cut(ref, "#")
	wanted := l.base(at)
	if address != "" {
		var err error
		if wanted, err = wanted.Parse(address); err != nil {
			return place{}, errors.New("it is no URL")
		}
	}
	target, known := l.named[wanted.String()]
	if !known && wanted.Host == "json-schema.org" && strings.HasPrefix(wanted.Path, "/draft") {
		return place{}, errMetaschema
	}
	if !known {
		f, err := l.neighbour(address, wanted, at)
		if err != nil {
			return place{}, err
		}
		target = place{file: f}
	}
	fragment, err := url.PathUnescape(fragment)
	if fragment == "" || fragment[0] == '/' {
		target.pointer += fragment
		_, known = target.value()
	} else {
		target, known = l.named[l.base(target).String()+"#"+fragment]
	}
	if err != nil || !known {
		return place{}, errNoPart
	}
	return target, nil
}

// neighbour opens the file for an address. A relative one names it. For a URL it is the file of that name beside the one
// that refers to it, if it has the URL as its $id.
func (l *library) neighbour(address string, wanted *url.URL, at place) (*file, error) {
	given, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	relative := !given.IsAbs() && !strings.HasPrefix(address, "/")
	name := path.Base(wanted.Path)
	if relative {
		name = given.Path
	}
	name = filepath.Join(filepath.Dir(at.file.name), filepath.FromSlash(name))
	for _, ending := range []string{"", ".json", ".yaml", ".yml"} {
		if info, err := os.Stat(name + ending); err == nil && info.Mode().IsRegular() {
			f, err := l.open(name + ending)
			if err != nil || relative || l.named[wanted.String()].file == f {
				return f, err
			}
		}
	}
	if relative {
		return nil, fmt.Errorf("there is no file %s", name)
	}
	return nil, errors.New("nothing is fetched: save that schema beside this one, and refer to it by the name of its file")
}
