package plugin

import (
	"bytes"
	"encoding/json"
)

// DecodeSettings decodes the settings of an [sdk.Configurer] into a struct. It refuses a key that the struct lacks, so that
// a misspelt one is noticed.
func DecodeSettings(settings []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(settings))
	decoder.DisallowUnknownFields()
	return decoder.Decode(into)
}
