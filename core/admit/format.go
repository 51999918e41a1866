package admit

import (
	"encoding/json"
	"fmt"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/native/document"
)

// MaxDescriptors limits the bytes of the descriptor set in a rule.
const MaxDescriptors = document.MaxDescriptors

func (r *Rule) format() document.Format {
	return document.Format{Name: r.Format, Descriptors: r.Descriptors, MessageType: r.MessageType}
}

// checkFormat refuses the mistakes in the format of a rule that show without its descriptors' content.
func (r *Rule) checkFormat() error {
	if err := r.format().Check(); err != nil {
		return err
	}
	if r.Defaults && !r.format().IsJSONOrYAML() {
		return fmt.Errorf("defaults: they need the format json or yaml, because Grove cannot write %s back as the client wrote it", r.Format)
	}
	return nil
}

// formatKey returns the part of [Rule.key] for the format. The paths decide which other nodes have that format.
func (r *Rule) formatKey() string {
	if r.format().IsJSONOrYAML() {
		return r.Format
	}
	return fmt.Sprintf("%s %q %q %q %s", r.Format, r.Paths, r.Exclude, r.MessageType, r.Descriptors)
}

// checkFormatLevel refuses a format or its keys, even empty keys, while members that cannot read them can run.
func (r *Rule) checkFormatLevel(text []byte, level feature.Level) error {
	since, err := r.format().Level()
	if err != nil {
		return err
	}
	needed, cause := feature.Feature(since), "the format "+r.Format
	var keys map[string]json.RawMessage
	_ = json.Unmarshal(text, &keys) // checkRuleText has read it
	if needed < feature.RuleFormats && (keys["descriptors"] != nil || keys["message_type"] != nil) {
		needed, cause = feature.RuleFormats, "the keys descriptors and message_type"
	}
	if max(level, feature.First).Has(needed) {
		return nil
	}
	return fmt.Errorf("%s %d for %s, and the cluster has level %d: once all members are upgraded, run 'grove member upgrade'",
		NeedsLevel, needed, cause, level)
}
