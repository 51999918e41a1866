package filesync

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"text/template"
)

// maxRendered limits the output of a template, in bytes.
const maxRendered = 64 << 20

// ParseTemplate parses a template for [Sync.Template].
func ParseTemplate(name, text string) (*template.Template, error) {
	return template.New(name).Option("missingkey=error").Funcs(template.FuncMap{
		"json":   parseJSON,
		"toJSON": func(v any) (string, error) { text, err := json.Marshal(v); return string(text), err },
		"trim":   strings.TrimSpace,
		"split":  func(separator, text string) []string { return strings.Split(text, separator) },
		"env":    os.Getenv,
		"fail":   func(message string) (string, error) { return "", errors.New(message) },
	}).Parse(text)
}

// parseJSON keeps numbers as they are written, because a template would print a float64 as 1e+06.
func parseJSON(text string) (value any, err error) {
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil { // a Decoder would accept trailing text
		return nil, err
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	return value, err
}

func render(tmpl *template.Template, t *tree) ([]byte, error) {
	var out limitedBuffer
	err := tmpl.Execute(&out, &node{t, "."})
	return out.buffer.Bytes(), err
}

type limitedBuffer struct{ buffer bytes.Buffer }

// Write implements io.Writer.
func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.buffer.Len()+len(p) > maxRendered {
		return 0, fmt.Errorf("the output of the template exceeds %d MiB", maxRendered>>20)
	}
	return b.buffer.Write(p)
}

// node is a node as a template sees it. Users' templates depend on the names of its methods.
type node struct {
	tree *tree
	name string
}

// Path returns the absolute path.
func (n *node) Path() string { return path.Join(n.tree.root, n.name) }

// Name returns the last component of the path.
func (n *node) Name() string { return path.Base(n.Path()) }

// Data returns the value.
func (n *node) Data() string { return string(n.tree.data[n.name]) }

// String makes a template print a node as its value.
func (n *node) String() string { return n.Data() }

// Children returns the children, sorted by name.
func (n *node) Children() (children []*node) {
	for _, name := range slices.Sorted(maps.Keys(n.tree.children[n.name])) {
		children = append(children, &node{n.tree, name})
	}
	return children
}

// Has reports whether a node exists at a relative path.
func (n *node) Has(name string) bool { return n.tree.has(path.Join(n.name, name)) }

// Child returns the node at a relative path.
func (n *node) Child(name string) (*node, error) {
	child := &node{n.tree, path.Join(n.name, name)}
	if !n.Has(name) {
		return nil, fmt.Errorf("%s does not exist", child.Path())
	}
	return child, nil
}

// instance is a service instance as a template sees it.
type instance struct {
	ID, Address, HostPort string
	Port                  int
	Metadata              map[string]string
}

// Instances returns the children that 'grove register' or Curator's service discovery has written, sorted by name.
func (n *node) Instances() (instances []instance) {
	for _, child := range n.Children() {
		var stored struct {
			ID, Address   string
			Port, SSLPort int
			Payload       json.RawMessage
		}
		if json.Unmarshal(n.tree.data[child.name], &stored) != nil || stored.ID == "" || stored.Address == "" {
			continue
		}
		i := instance{ID: stored.ID, Address: stored.Address, HostPort: stored.Address, Port: cmp.Or(stored.Port, stored.SSLPort)}
		if i.Port != 0 {
			i.HostPort = net.JoinHostPort(i.Address, strconv.Itoa(i.Port))
		}
		if json.Unmarshal(stored.Payload, &i.Metadata) != nil {
			i.Metadata = nil
		}
		delete(i.Metadata, "@class") // Curator adds the Java type of the payload
		instances = append(instances, i)
	}
	return instances
}
