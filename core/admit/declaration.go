package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native"
	"github.com/grove-coordination/grove/sdk"
)

// declarer is the validator of a module.
type declarer interface {
	// Declaration returns what the module says about itself, or nil.
	Declaration() *sdk.Declaration
}

// declaration returns what a loaded module says about itself, or nil.
func (l *loading) declaration() *sdk.Declaration {
	if l == nil || !l.done() {
		return nil
	}
	if module, ok := l.validator.(declarer); ok {
		return module.Declaration()
	}
	return nil
}

// covers reports whether a validator that sees r also sees what it needs.
func (r Reads) covers(needed Reads) bool {
	order := []Reads{ReadsNone, ReadsOld, ReadsTree}
	return slices.Index(order, r) >= slices.Index(order, needed)
}

// readsOfModule returns what a module sees under a rule with these reads, which are "" if the rule has none. A module
// without a declaration may need anything, and could accept a write unchecked if it got less.
func readsOfModule(given Reads, declared *sdk.Declaration) Reads {
	if declared == nil {
		return cmp.Or(given, ReadsTree)
	}
	if given.covers(Reads(declared.Reads)) {
		return given
	}
	return Reads(declared.Reads)
}

// HasOldDefaultReads reports whether a rule may give its module no reads only because that was the default of 0.10.0.
func (r *Rule) HasOldDefaultReads() bool {
	return r.Module != "" && r.Reads == ReadsNone && !r.ReadsChosen
}

// hasKind reports whether the rule judges a kind of write. A module sees only the kinds that it declares. Until it is
// loaded, the rule's own kinds count.
func (r *Rule) hasKind(kind string) bool {
	declared := r.inForce.declaration()
	return includesKind(r.Kinds, kind) && (declared == nil || includesKind(declared.Kinds, kind))
}

func includesKind(kinds []string, kind string) bool {
	return len(kinds) == 0 || slices.Contains(kinds, kind)
}

// checkNeeds refuses a rule that gives its module less than it declares.
func checkNeeds(rule *Rule, declared *sdk.Declaration) error {
	const advice = "install the rule without --%s, or remove the key %s"
	module := declared.Name + " " + declared.Version
	if rule.Reads != "" && !rule.Reads.covers(Reads(declared.Reads)) {
		return fmt.Errorf("reads: the module %s needs %s, and the rule has %s: "+advice, module, declared.Reads, rule.Reads, "reads", "reads")
	}
	if slices.ContainsFunc(declared.Kinds, func(kind string) bool { return !includesKind(rule.Kinds, kind) }) {
		return fmt.Errorf("kinds: the module %s checks %s, and the rule has only %s: "+advice,
			module, strings.Join(declared.Kinds, ", "), strings.Join(rule.Kinds, ", "), "kind", "kinds")
	}
	return nil
}

// checkDeclared refuses a new rule that does not fit the declaration of its module, whose loading has ended. If the module
// has not started, its schema may still name a mistake in the settings. A rule can always be turned off.
func (d *Door) checkDeclared(ctx context.Context, rule *Rule, l *loading) error {
	declared := l.declaration()
	if failed, ok := errors.AsType[interface {
		error
		declarer
	}](l.err); ok {
		declared = failed.Declaration()
	}
	if declared == nil || rule.Mode == Off {
		return nil
	}
	if err := checkNeeds(rule, declared); err != nil || declared.SettingsSchema == "" {
		return err
	}
	slot := d.slotsOf(rule).forSchemas
	select {
	case slot <- struct{}{}:
		defer func() { <-slot }()
	case <-ctx.Done():
		return ctx.Err()
	}
	schema, err := native.CompileSettingsSchema(declared.SettingsSchema)
	if err != nil {
		return err
	}
	return schema.Check(rule.settings())
}

// Origin says what the module of a rule is, and who installed the rule and when. Every change of a rule installs it again.
type Origin struct {
	Declaration *sdk.Declaration `json:"declaration,omitempty"`  // of a loaded module, without its settings schema
	ModuleReads Reads            `json:"module_reads,omitempty"` // what that module sees, if the rule leaves that to the module
	InstalledBy string           `json:"installed_by,omitempty"` // the logins of the rule's author, or else its address
	InstalledAt int64            `json:"installed_at,omitempty"` // milliseconds since the Unix epoch
}

// Origins returns the origins of the named rules in force. The names are sorted.
func (d *Door) Origins(names []string) map[string]Origin {
	origins := make(map[string]Origin)
	for _, r := range d.rules.Load().rules {
		if _, named := slices.BinarySearch(names, r.Name); named {
			origins[r.Name] = r.origin()
		}
	}
	return origins
}

func (r *active) origin() Origin {
	origin := Origin{InstalledBy: r.installer(), InstalledAt: r.written}
	if r.Module != "" && r.Reads == "" && r.done() && r.err == nil {
		origin.ModuleReads = r.reads()
	}
	if declared := r.declaration(); declared != nil {
		origin.Declaration = new(*declared)
		origin.Declaration.SettingsSchema = ""
	}
	return origin
}

// installer returns the names of the rule's author without any hash of a password, or "" if the author is unknown.
func (r *active) installer() string {
	if !r.author.Known {
		return ""
	}
	if len(r.author.Accounts) > 0 {
		return strings.Join(r.author.Accounts, ",")
	}
	var names, addresses []string
	for _, id := range r.author.Who {
		switch id.Scheme {
		case sdk.SchemeSuper:
			return "super"
		case sdk.SchemeSASL:
			names = append(names, id.ID)
		case sdk.SchemeDigest: // any client can claim its name
			name, _, _ := strings.Cut(id.ID, ":")
			names = append(names, "digest:"+name)
		case "ip":
			addresses = append(addresses, "ip:"+id.ID)
		case "x509":
			names = append(names, "x509:"+id.ID)
		}
	}
	if len(names) == 0 {
		names = addresses
	}
	return shortLine(strings.Join(names, ","))
}
