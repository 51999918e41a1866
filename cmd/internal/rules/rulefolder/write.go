package rulefolder

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// DescriptorsSuffix follows the name of a rule in the name of the binary file that [Render] makes of its descriptors.
const DescriptorsSuffix = ".binpb"

// usual has the values that a file can leave out.
var usual = map[string]string{"mode": `"enforce"`, "on_error": `"deny"`, "reads": `"none"`, "super": `"judge"`}

// unescape undoes the escapes for HTML that encoding/json writes.
var unescape = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")

// Render returns the files of a rule by their names. Data is the rule's JSON. Without the code of its module, the file has
// the module's digest.
func Render(name string, data, code []byte) (map[string][]byte, error) {
	var keys map[string]json.RawMessage
	if err := json.Unmarshal(data, &keys); err != nil {
		return nil, err
	}
	files, top := map[string][]byte{}, &yaml.Node{Kind: yaml.MappingNode}
	maps.DeleteFunc(keys, func(key string, _ json.RawMessage) bool {
		return key == "before" || key == "previous" || isHiddenKey(key)
	})
	usual := maps.Clone(usual)
	if keys["module"] != nil {
		delete(usual, "reads") // without the key, the module decides
	}
	for _, key := range slices.Concat(knownKeys, slices.Sorted(maps.Keys(keys))) { // then those of a later release
		raw := keys[key]
		if delete(keys, key); slices.Contains([]string{"", "null", `""`, usual[key]}, string(raw)) {
			continue
		}
		decoder := json.NewDecoder(bytes.NewReader(raw))
		decoder.UseNumber()
		var value any
		if err := decoder.Decode(&value); err != nil {
			return nil, err
		}
		if suffix, content := beside(key, raw, code); content != nil {
			files[name+suffix], value = content, name+suffix
		}
		top.Content = append(top.Content, toYAML(key), toYAML(value))
	}
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(top), encoder.Close())
	files[name+Suffix] = text.Bytes()
	return files, err
}

// beside returns the file for the value of a key. The content is nil if the value stays in the rule's file.
func beside(key string, raw json.RawMessage, code []byte) (suffix string, content []byte) {
	var text string
	switch {
	case key == "module":
		return ".wasm", code
	case key == "descriptors":
		_ = json.Unmarshal(raw, &content) // what is not base64 stays in the rule's file
		return DescriptorsSuffix, content
	case key != "schema" && key != "settings":
		return "", nil
	case json.Unmarshal(raw, &text) != nil:
		var indented bytes.Buffer
		_ = json.Indent(&indented, raw, "", "  ") // Render has parsed it
		return "." + key + ".json", []byte(unescape.Replace(indented.String()) + "\n")
	}
	if read, _ := textfile.Decode("", []byte(text)); read != text && strings.Contains(text, "\n") {
		return "", nil // a file would lose the line endings
	}
	return "." + key + ".txt", []byte(text)
}

// toYAML returns the node for a value from JSON.
func toYAML(value any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch value := value.(type) {
	case map[string]any:
		n.Kind = yaml.MappingNode
		for _, key := range slices.Sorted(maps.Keys(value)) {
			n.Content = append(n.Content, toYAML(key), toYAML(value[key]))
		}
	case []any:
		n.Kind = yaml.SequenceNode
		for _, item := range value {
			n.Content = append(n.Content, toYAML(item))
		}
	case string:
		if n.Tag, n.Value = "!!str", value; strings.TrimLeft(value, " \t\n") != value { // the encoder indents such a block wrongly
			n.Style = yaml.DoubleQuotedStyle
		}
	case nil:
		n.Value = "null"
	default:
		n.Value = fmt.Sprint(value)
	}
	return n
}

// Write puts files into a folder, which must be new or have only hidden files. After an error it removes what it has
// written, because applying a part of the rules would remove the others.
func Write(folder string, files map[string][]byte) error {
	if err := os.MkdirAll(folder, 0o777); err != nil {
		return err
	}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	if len(slices.DeleteFunc(entries, isHidden)) > 0 {
		return errors.New("the directory is not empty: name a new one")
	}
	for name, content := range files {
		if err := create(filepath.Join(folder, name), content); err != nil {
			for name := range files {
				_ = os.Remove(filepath.Join(folder, name)) // some do not exist
			}
			return err
		}
	}
	return nil
}

// create fails if the file exists, as it does for two rules whose names a file system cannot tell apart.
func create(name string, content []byte) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}
