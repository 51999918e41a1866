package rules

import (
	"encoding/json"
	"maps"
)

// Edits maps keys of a JSON object to their new values. Nil removes a key.
type Edits map[string]json.RawMessage

// Quote returns a text as JSON, or nil for "".
func Quote(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	value, _ := json.Marshal(text) // a text cannot fail
	return value
}

// TrueOrNil returns true as JSON, or nil for false.
func TrueOrNil(on bool) json.RawMessage {
	if on {
		return json.RawMessage("true")
	}
	return nil
}

// Apply returns the JSON object with the edits applied. All other keys keep their values.
func (e Edits) Apply(object []byte) ([]byte, error) {
	all := Edits{}
	if err := json.Unmarshal(object, &all); err != nil {
		return nil, err
	}
	if all == nil { // the JSON is null
		all = Edits{}
	}
	maps.Copy(all, e)
	maps.DeleteFunc(all, func(_ string, value json.RawMessage) bool { return value == nil })
	return json.Marshal(all)
}

// ForeignKeys lists for each kind of validator the keys that its rule cannot have.
var ForeignKeys = map[string][]string{
	"schema":  {"cel", "checks", "params", "builtin", "module", "message", "settings", "memory"},
	"cel":     {"schema", "builtin", "module", "settings", "memory", "defaults"},
	"builtin": {"ratchet", "schema", "cel", "checks", "params", "module", "message", "format", "descriptors", "message_type", "fuel", "memory", "defaults"},
	"module":  {"ratchet", "schema", "cel", "checks", "builtin", "message", "format", "descriptors", "message_type"},
}
