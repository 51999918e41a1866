package admit

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/sdk"
)

// importer is the validator of a module.
type importer interface {
	// Imports reports whether the module imports a function of the server; see sdk/abi.
	Imports(name string) bool
}

// laterImports are the functions that release 0.3.0 does not offer.
var laterImports = []string{"warn", "fill", "params", "get_after", "children_after"}

// checkImports refuses a module that a member at this level may not load, and one whose calls do not fit its rule.
func checkImports(rule *Rule, v sdk.Validator, level feature.Level) error {
	module, ok := v.(importer)
	if !ok {
		return nil
	}
	switch later := slices.IndexFunc(laterImports, module.Imports); {
	case later >= 0 && !level.Has(feature.RuleRemarks):
		return fmt.Errorf("%s %d, because its module calls %s, and the cluster has level %d: once all members are upgraded, run 'grove member upgrade'",
			NeedsLevel, feature.RuleRemarks, laterImports[later], level)
	case rule.Defaults && !module.Imports("fill"):
		return errors.New("defaults: the module never calls fill")
	case !rule.Defaults && module.Imports("fill"):
		return errors.New("the module calls fill, which needs a rule with defaults: add --defaults")
	case rule.Params != "" && !module.Imports("params"):
		return errors.New("params: the module never calls params (in Go: guest.Params)")
	}
	return nil
}

// checkSettings refuses a rule without settings if its module needs them, as a script engine does. Loading does not check
// that, so a stored rule keeps its verdicts.
func checkSettings(rule *Rule, v sdk.Validator) error {
	if module, ok := v.(interface{ NeedsSettings() bool }); ok && module.NeedsSettings() && len(rule.settings()) == 0 {
		return errors.New("the module needs settings, such as a script: name their file with --settings, or with the key settings")
	}
	return nil
}

// laterKeys are the keys of a rule that release 0.3.0 does not know.
var laterKeys = []string{"checks", "params", "defaults", "ratchet", "strict"}

// checkLaterKeys refuses such a key even if it is false or empty. A member of that release would refuse every write under
// the rule.
func checkLaterKeys(rule []byte, level feature.Level) error {
	if level.Has(feature.RuleChecks) {
		return nil
	}
	var all map[string]json.RawMessage
	_ = json.Unmarshal(rule, &all) // checkRuleText has read it
	for _, key := range laterKeys {
		if all[key] != nil {
			return fmt.Errorf("%s %d for the key %s, and the cluster has level %d: remove the key", NeedsLevel, feature.RuleChecks, key, level)
		}
	}
	return nil
}
