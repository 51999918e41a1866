package validator

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
)

// formatFlags holds the flags that say how the data under a rule is written.
type formatFlags struct {
	name, descriptorsFile, messageType string
}

func (f *formatFlags) addFlags(flags *pflag.FlagSet) {
	flags.StringVar(&f.name, "format", "", "for --schema and --cel: json, yaml, yaml-documents, toml, properties or protobuf (default: json or yaml, as the existing nodes have)")
	flags.StringVar(&f.descriptorsFile, "descriptors", "", "for --format protobuf: `FILE` from 'protoc --include_imports -o FILE'")
	flags.StringVar(&f.messageType, "message-type", "", "for --format protobuf: full `NAME` of the message, such as shop.Service")
}

// addTo sets the keys whose flags are given. Another format than protobuf removes the keys of that one.
func (f *formatFlags) addTo(e rules.Edits, flags *pflag.FlagSet) (err error) {
	if flags.Changed("format") {
		e["format"] = rules.Quote(f.name)
		if f.name != "protobuf" {
			e["descriptors"], e["message_type"] = nil, nil
		}
	}
	if flags.Changed("message-type") {
		e["message_type"] = rules.Quote(f.messageType)
	}
	if flags.Changed("descriptors") {
		e["descriptors"], err = readDescriptors(f.descriptorsFile)
	}
	return err
}

// readDescriptors returns a file as the value of the key descriptors, or nil for the name "".
func readDescriptors(name string) (json.RawMessage, error) {
	if name == "" {
		return nil, nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, admit.MaxDescriptors+1))
	switch {
	case err != nil:
		return nil, err
	case len(content) == 0:
		return nil, fmt.Errorf("%s: the file is empty", name)
	case len(content) > admit.MaxDescriptors:
		return nil, fmt.Errorf("%s: the file has more than %d KiB: leave out source info and unused files", name, admit.MaxDescriptors>>10)
	}
	return json.Marshal(content)
}

// summarizeDescriptors returns a line that tells descriptor sets apart, or "" for none.
func summarizeDescriptors(content []byte) string {
	if len(content) == 0 {
		return ""
	}
	return fmt.Sprintf("%d bytes, SHA-256 %x", len(content), sha256.Sum256(content))
}
