package admit

import (
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/public"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// The marks at the beginning of a reason, for writes that were accepted.
const (
	markWarning  = "warning: "
	markAudit    = "audit: "
	markAllowed  = "allowed: "
	markBypassed = "bypassed: "
)

// hiddenReason replaces a reason for a client that may not see it.
const hiddenReason = "(hidden: the list of denials shows the reason to the writer, and to users who may read the node)"

// hiddenFromWriter replaces a reason for a writer that may not read what the rule has read.
const hiddenFromWriter = "(hidden: the rule has read a node that your roles do not let you read)"

// Record is a denial together with what decides who may see its reason. It has password hashes, so it is for members only.
type Record struct {
	Denial sdk.Denial
	Mark   string         // the beginning of the reason, which everybody may see
	Writer []sdk.Identity // what the writer has proved with a login
	ACLs   [][]sdk.ACL    // those of the private nodes that the reason may quote
	Secret bool           // there were too many of them to keep
	Trace  string         `json:",omitempty"` // of a module that has failed

	Paths   []string // on which a reader of the reason needs a role, if they are in a space
	Subject string   // for a refused rule, module or policy: the space or the subtree that it is about, or ""
	Version int64    // of the rules; removing a space changes it
}

// maxRecordEntries limits the entries of ACLs in one record.
const maxRecordEntries = 64

// newRecord describes a refusal, without the data that was refused.
func newRecord(validator string, session int64, who []sdk.Identity, op *sdk.Op, mark, reason string) Record {
	return Record{
		Mark: mark, Writer: logins(who),
		Denial: sdk.Denial{
			Time: time.Now().UnixMilli(), Validator: excerpt(validator), Path: excerpt(op.Path),
			Op: op.Kind.String(), Session: session, Who: public.Identities(stable(who)), Reason: excerpt(mark + reason),
		},
	}
}

// protect hides the reason from those whom one of the ACLs does not let read. It copies the ACLs.
func (r *Record) protect(acls [][]sdk.ACL) {
	entries := 0
	for _, acl := range acls {
		if slices.ContainsFunc(r.ACLs, func(kept []sdk.ACL) bool { return slices.Equal(kept, acl) }) {
			continue
		}
		if entries += len(acl); entries > maxRecordEntries {
			r.ACLs, r.Secret = nil, true
			return
		}
		acl = slices.Clone(acl)
		for i := range acl {
			acl[i].Identity = sdk.Identity{Scheme: excerpt(acl[i].Scheme), ID: excerpt(acl[i].ID)}
		}
		r.ACLs = append(r.ACLs, acl)
	}
}

// deny remembers a refusal.
func (d *Door) deny(record Record, owner denialOwner) {
	if d.cfg.Frontends != nil {
		record.Denial.Frontend = d.cfg.Frontends.Of(record.Denial.Session)
	}
	d.mu.Lock()
	d.denied.add(owner, record)
	d.mu.Unlock()
	denial := &record.Denial
	d.cfg.Logger.Debug("write refused", "validator", denial.Validator, "path", denial.Path, "op", denial.Op) // the reason may quote data
}

// maxExcerpt is how many bytes of a text from a client are kept.
const maxExcerpt = 1 << 10

// excerpt copies a text, or the beginning of a long one.
func excerpt(text string) string {
	if len(text) <= maxExcerpt {
		return strings.Clone(text)
	}
	return strings.ToValidUTF8(text[:maxExcerpt], "") + "…"
}

// logins returns the identities that stand for one user. An address can stand for many.
func logins(who []sdk.Identity) []sdk.Identity {
	return slices.DeleteFunc(slices.Clone(stable(who)), func(id sdk.Identity) bool { return id.Scheme == "ip" || id == sdk.Anyone })
}

// Records lists the last refusals of this node, oldest first.
func (d *Door) Records() []Record {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.denied.records()
}

// Denials lists the last refusals of this node with all their reasons, oldest first.
func (d *Door) Denials() []sdk.Denial { return d.Show(d.Records(), []sdk.Identity{sdk.Super}) }

// Show returns the denials of records, without the reasons that a client with these identities may not see. It leaves out
// the denials at paths that its roles do not let it read. Outside the spaces of a cluster that has some, a team sees only
// its own writes, and only operators learn who else wrote.
func (d *Door) Show(records []Record, who []sdk.Identity) []sdk.Denial {
	list := make([]sdk.Denial, 0, len(records))
	for i := range records {
		r := &records[i]
		var listed, quoted, foreign bool
		d.roles.ViewAccounts(func(t *accounts.Table) {
			foreign = r.foreignTo(t, who)
			listed = r.openTo(t, who, r.Denial.Path) && r.subjectOpenTo(t, who) && !(foreign && accounts.InTeam(t, who))
			quoted = r.openTo(t, who, r.Paths...)
		})
		if !listed {
			continue
		}
		denial := r.Denial
		if !quoted || !d.maySee(r, who) {
			denial.Reason = r.Mark + hiddenReason
		}
		denial.Trace = d.traceFor(r, who)
		if foreign {
			denial.Who = []sdk.Identity{}
		}
		list = append(list, denial)
	}
	return list
}

// foreignTo reports whether a cluster with spaces has refused the write of another client outside them, and this one is no
// operator.
func (r *Record) foreignTo(t *accounts.Table, who []sdk.Identity) bool {
	return t.HasSpaces() && readsAll(t, nil, []string{r.Denial.Path}) && !r.writtenBy(who) && !t.HasRight(who, access.RightRules)
}

// subjectOpenTo reports false for the settings of a space that is gone, which a later space of its name must not inherit.
func (r *Record) subjectOpenTo(t *accounts.Table, who []sdk.Identity) bool {
	return r.Subject == "" || sdk.IsSuper(who) || !t.WasInSpace(r.Subject, r.Version+1)
}

// writtenBy reports whether a client has all logins of the writer.
func (r *Record) writtenBy(who []sdk.Identity) bool {
	return len(r.Writer) > 0 && !slices.ContainsFunc(r.Writer, func(id sdk.Identity) bool { return !slices.Contains(who, id) })
}

// openTo reports whether roles let a client read some paths of the record, and none was in a space that is gone.
func (r *Record) openTo(t *accounts.Table, who []sdk.Identity, paths ...string) bool {
	return readsAll(t, who, paths) &&
		(sdk.IsSuper(who) || !slices.ContainsFunc(paths, func(path string) bool { return t.WasInSpace(path, r.Version+1) }))
}

// maySee reports whether a client made the write, or may read its nodes as they were then and its node as it is now.
func (d *Door) maySee(r *Record, who []sdk.Identity) bool {
	return sdk.IsSuper(who) || r.writtenBy(who) || d.aclsAllow(r, who)
}

// aclsAllow reports whether ACLs let a client read the nodes of a record as they were then, and its node as it is now.
func (d *Door) aclsAllow(r *Record, who []sdk.Identity) bool {
	_, now := d.nodes.GetWithACL(r.Denial.Path)
	now = effectiveACL(d.roles, now, r.Denial.Path)
	return !r.Secret && mayRead(who, now) && !slices.ContainsFunc(r.ACLs, func(acl []sdk.ACL) bool { return !mayRead(who, acl) })
}

func mayRead(who []sdk.Identity, acl []sdk.ACL) bool { return tree.Permits(acl, who, sdk.PermRead) }
