package etcdcfg

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	configparse "github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

const (
	clientSection = "client-transport-security"
	peerSection   = "peer-transport-security"
)

// securityKeys maps the keys of the two sections for TLS to the flags for clients and for peers.
var securityKeys = map[string][2]string{
	"cert-file":                    {"cert-file", "peer-cert-file"},
	"key-file":                     {"key-file", "peer-key-file"},
	"client-cert-file":             {"client-cert-file", "peer-client-cert-file"},
	"client-key-file":              {"client-key-file", "peer-client-key-file"},
	"client-cert-auth":             {"client-cert-auth", "peer-client-cert-auth"},
	"trusted-ca-file":              {"trusted-ca-file", "peer-trusted-ca-file"},
	"auto-tls":                     {"auto-tls", "peer-auto-tls"},
	"allowed-cn":                   {"client-cert-allowed-cn", "peer-cert-allowed-cn"},
	"allowed-hostname":             {"client-cert-allowed-hostname", "peer-cert-allowed-hostname"},
	"skip-client-san-verification": {"skip-client-san-verification", "peer-skip-client-san-verification"},
}

// margin matches the indentation and the key of a line. Text from a web page can have no-break spaces there.
var margin = regexp.MustCompile(`(?m)^[ \x{A0}]*(?:-[ \x{A0}]+)?(?:[\w-]+:[ \x{A0}]+)?`)

// parseYAML reads the file of etcd's --config-file. As for etcd, the case of a key does not matter.
func parseYAML(file, text string) (entries []*entry, err error) {
	text = margin.ReplaceAllStringFunc(text, func(blanks string) string { return strings.ReplaceAll(blanks, "\u00A0", " ") })
	document, err := configparse.YAMLDocument(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", file, configparse.OneLine(err))
	}
	if document == nil || document.Content[0].Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s: it is no YAML mapping of etcd's keys", file)
	}
	for _, top := range pairs(document.Content[0]) {
		e := yamlEntry(file, top)
		side := slices.Index([]string{clientSection, peerSection}, e.flag)
		if side < 0 {
			entries = append(entries, checkPlace(e))
			continue
		}
		if top.value.Kind != yaml.MappingNode && e.value != "" {
			return nil, e.errorf("must be a section with keys such as cert-file")
		}
		for _, inner := range pairs(top.value) {
			e := yamlEntry(file, inner)
			e.key, e.flag = top.key.Value+"."+e.key, securityKeys[e.flag][side]
			if e.flag == "" {
				e.ignored = "etcd does not read this key here"
			}
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// checkPlace marks an entry outside the sections for TLS as ignored if it belongs into one of them.
func checkPlace(e *entry) *entry {
	for key, flags := range securityKeys {
		if side := slices.Index(flags[:], e.flag); side >= 0 {
			e.flag, e.ignored = "", fmt.Sprintf("in this file, etcd reads it only as %s in %s", key, []string{clientSection, peerSection}[side])
		}
	}
	return e
}

type pair struct{ key, value *yaml.Node }

// pairs returns the keys and values of a mapping, with aliases and merges resolved.
func pairs(mapping *yaml.Node) (list []pair) {
	if mapping.Kind != yaml.MappingNode {
		return nil
	}
	var merged []pair
	for nodes := range slices.Chunk(mapping.Content, 2) {
		key, value := nodes[0], resolve(nodes[1])
		switch {
		case key.ShortTag() != "!!merge":
			list = append(list, pair{key, value})
		case value.Kind == yaml.SequenceNode:
			for _, part := range slices.Backward(value.Content) { // the first one counts
				merged = append(merged, pairs(resolve(part))...)
			}
		default:
			merged = append(merged, pairs(value)...)
		}
	}
	return append(merged, list...)
}

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func yamlEntry(file string, p pair) *entry {
	key := textfile.Trim(p.key.Value)
	return &entry{where: fmt.Sprintf("%s:%d", file, p.key.Line), key: key, flag: strings.ToLower(key), value: textOf(p.value)}
}

// textOf returns a value in the form of a flag, with commas between the items of a list or a mapping.
func textOf(n *yaml.Node) string {
	if n.Kind == yaml.ScalarNode {
		if n.ShortTag() == "!!null" {
			return ""
		}
		return textfile.Trim(n.Value)
	}
	var items []string
	for _, item := range n.Content {
		items = append(items, textOf(resolve(item)))
	}
	return strings.Join(items, ",")
}
