package admit

import (
	"fmt"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/native"
)

// checkSchemaLevel refuses the schemas that a member of release 0.5.0 cannot compile.
func (r *Rule) checkSchemaLevel(level feature.Level) error {
	if level.Has(feature.MeteredSchemas) || native.CheckNew(r.native()) != nil || !native.HasMeteredSchema(r.native()) {
		return nil
	}
	return fmt.Errorf("%s %d for the references or the patterns of its schema, and the cluster has level %d: "+
		"once all members are upgraded, run 'grove member upgrade'", NeedsLevel, feature.MeteredSchemas, level)
}
