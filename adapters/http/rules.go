package http

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// rulesRoot is the node whose children are the rules of validators.
const rulesRoot = sdk.GroveRoot + "/validators"

// rules lists, tries and writes the rules of validators. Config describes the fields.
type rules struct {
	list    func(who []sdk.Identity, trusted bool) any
	listAt  func(who []sdk.Identity, trusted bool, path string) any
	denials func(ctx context.Context, who []sdk.Identity, user, password string) sdk.ClusterDenials
	counts  func(ctx context.Context, who []sdk.Identity, user, password string) sdk.DenialCounts
	totals  func(ctx context.Context, who []sdk.Identity) (map[string]map[string]int64, []string)
	work    Rules
}

func (h rules) routes() []route {
	return []route{
		{"GET /v1/validators", "path totals", plain, h.getValidators},
		{"POST /v1/validators", "", working, withBody(h.installRule)},
		{"PUT /v1/validators", "", working, withBody(h.changeRule)},
		{"POST /v1/validators/try", "", working, withBody(h.tryRule)},
		{"GET /v1/denials", "", plain, h.getDenials},
		{"GET /v1/denials/counts", "", plain, h.getDenialCounts},
	}
}

// getValidators answers with the rules and their counters on this node, if the caller can list the rules. With the
// parameter path it answers with the rules of that node.
func (h rules) getValidators(c *call) (any, error) {
	_, err := c.do(sdk.Op{Kind: sdk.OpGetChildren, Path: rulesRoot})
	if err != nil && explained(err).name != "NoNode" {
		return nil, err
	}
	me, err := standingOf(c)
	if err != nil {
		return nil, err
	}
	who, err := c.proved()
	if err != nil {
		return nil, err
	}
	if me.Admin {
		who = append(who, sdk.Super)
	}
	trusted := slices.Contains(me.Rights, access.RightRules)
	if !c.query.Has("path") {
		answer := map[string]any{"validators": h.list(who, trusted)}
		withTotals, err := c.query.flag("totals")
		if withTotals && h.totals != nil {
			totals, missing := h.totals(c.ctx, who)
			answer["totals"], answer["missing"] = totals, append([]string{}, missing...)
		}
		return answer, err
	}
	path := c.query.Get("path")
	if err := h.checkNode(c, path); err != nil {
		return nil, err
	}
	return map[string]any{"validators": h.listAt(who, trusted, path)}, nil
}

// checkNode returns an error unless the caller may ask for the rules of a node. They would reveal where a space begins,
// so it must be able to read the node.
func (h rules) checkNode(c *call, path string) error {
	if err := validPath(path); err != nil {
		return err
	}
	if h.listAt == nil {
		return explained(sdk.CodeUnimplemented).saying("this server cannot tell the rules of a node")
	}
	may, err := c.mayLearn(path)
	if err == nil && !may {
		return explained(sdk.CodeNoAuth).saying("you may read neither this node nor, if it is missing, its parent")
	}
	return err
}

// denial is a write that a validator has refused.
type denial struct {
	Time      int64    `json:"time"`
	Validator string   `json:"validator"`
	Path      string   `json:"path"`
	Op        string   `json:"op"`
	Reason    string   `json:"reason"`
	Trace     string   `json:"trace,omitempty"` // only for those who manage the rule
	Member    string   `json:"member,omitempty"`
	Frontend  string   `json:"frontend,omitempty"`
	Session   string   `json:"session,omitempty"` // only with the right rules or for an owner of the space, like the next one
	Who       []string `json:"who,omitempty"`
}

// denialFilter decides what a caller sees of denials. The reason can quote data, so a caller sees the denials at nodes that
// it can read. An owner sees all in its space, with the reasons that the host shows it.
type denialFilter func(path string) (listed, withWriter bool, err error)

func newDenialFilter(c *call) (denialFilter, error) {
	me, err := standingOf(c)
	if err != nil {
		return nil, err
	}
	var visible access.Reply
	if len(me.Owns) > 0 {
		visible, err = askAllPages(c, access.Request{Do: access.ListSpaces})
		if err != nil {
			return nil, err
		}
	}
	may := make(map[string]bool)
	return func(path string) (listed, withWriter bool, err error) {
		owns := slices.Contains(me.Owns, spaceAt(visible.Spaces, path))
		if _, known := may[path]; !known && !owns {
			may[path], err = c.mayLearn(path)
		}
		return may[path] || owns || me.Admin, owns || slices.Contains(me.Rights, access.RightRules), err
	}, nil
}

// getDenials answers with the last refused writes, the newest first.
func (h rules) getDenials(c *call) (any, error) {
	filter, err := newDenialFilter(c)
	if err != nil {
		return nil, err
	}
	list := []denial{}
	all := h.denials(c.ctx, c.proof.who, c.proof.user, c.proof.password)
	for _, d := range slices.Backward(all.Denials) {
		listed, withWriter, err := filter(d.Path)
		if err != nil {
			return nil, err
		}
		if !listed {
			continue
		}
		shown := denial{Time: d.Time, Validator: d.Validator, Path: d.Path, Op: d.Op, Reason: d.Reason, Member: d.Member, Frontend: d.Frontend}
		shown.Trace = d.Trace
		if withWriter {
			shown.Session, shown.Who = sessionID(d.Session), names(d.Who)
		}
		list = append(list, shown)
	}
	return map[string]any{"denials": list, "missing": append([]string{}, slices.Sorted(maps.Keys(all.Missing))...)}, nil
}

// denialCount is a count whose writer has the same form as in a denial.
type denialCount struct {
	sdk.DenialCount
	Who []string `json:"who,omitempty"`
}

// getDenialCounts answers with the writers that rules in audit mode would have refused.
func (h rules) getDenialCounts(c *call) (any, error) {
	filter, err := newDenialFilter(c)
	if err != nil {
		return nil, err
	}
	var all sdk.DenialCounts
	if h.counts != nil {
		all = h.counts(c.ctx, c.proof.who, c.proof.user, c.proof.password)
	}
	list := []denialCount{}
	for _, count := range all.Counts {
		switch listed, withWriter, err := filter(count.Path); {
		case err != nil:
			return nil, err
		case listed && withWriter:
			list = append(list, denialCount{count, names(count.Who)})
		case listed:
			list = append(list, denialCount{DenialCount: count})
		}
	}
	return map[string]any{
		"counts":   list,
		"missing":  append([]string{}, slices.Sorted(maps.Keys(all.Missing))...),
		"overflow": append([]string{}, slices.Sorted(maps.Keys(all.Overflow))...),
	}, nil
}

// names are identities as scheme:id, without what would help to guess a password.
func names(who []sdk.Identity) []string {
	list := make([]string, 0, len(who))
	for _, id := range who {
		switch id = id.Shown(); {
		case id.Scheme == sdk.SchemeCredential:
		case id.ID == "":
			list = append(list, id.Scheme)
		default:
			list = append(list, id.Scheme+":"+id.ID)
		}
	}
	return list
}

// Rules tries and installs rules with a schema or an expression, as 'grove validator' does.
type Rules interface {
	Try(ctx context.Context, c Caller, rule *Rule) (*Trial, error)
	// Install creates a rule in the mode audit. It fails if the name is in use.
	Install(ctx context.Context, c Caller, rule *Rule) error
	// Rewrite replaces the paths and the schema or expression of a rule, which keeps its mode.
	Rewrite(ctx context.Context, c Caller, rule *Rule) error
	SetMode(ctx context.Context, c Caller, name, mode string) error
}

// Rule is a rule in a request. It has a schema or an expression.
type Rule struct {
	Name    string   `json:"name"`
	Paths   []string `json:"paths"`
	Schema  string   `json:"schema"` // JSON as a text, so that its numbers stay exact in every client
	CEL     string   `json:"cel"`
	Message string   `json:"message"`

	Exclude []string `json:"exclude"` // patterns that the rule skips; nil keeps those of an installed rule

	Checks []RuleCheck `json:"checks"` // instead of CEL, or beside Schema
	Params string      `json:"params"` // the path of the node with their parameters

	Format      *string `json:"format"`       // of the data; nil keeps that of an installed rule, with the next two
	Descriptors []byte  `json:"descriptors"`  // for protobuf: a FileDescriptorSet
	MessageType string  `json:"message_type"` // for protobuf: the full name of a message in it

	AllowWeak bool `json:"allow_weak"` // accept a rule that checks less than it seems to
	Rollback  bool `json:"rollback"`   // beside only the name: Try and Rewrite use the previous version of the rule

	Warnings []string `json:"-"` // Try, Install and Rewrite can set them for the answer, such as the weaknesses of the rule
}

// RuleCheck is one of several expressions of a [Rule].
type RuleCheck struct {
	CEL     string `json:"cel"`
	Message string `json:"message"`
	Warn    bool   `json:"warn"`
}

// Trial is what a rule says of the present nodes.
type Trial struct {
	Judged   int           `json:"judged"`
	Refused  int           `json:"refused"`
	Private  int           `json:"private"`  // nodes that the caller may not read, left out with all below them
	Complete bool          `json:"complete"` // false if the trial has stopped at its limit
	Findings []RefusedNode `json:"findings"` // the first of the refused nodes
}

// RefusedNode is a node that a rule would refuse.
type RefusedNode struct {
	Path   string `json:"path"`
	Reason string `json:"reason"`
}

// ruleWritten is the answer to a change of a rule.
type ruleWritten struct {
	Name     string        `json:"name"`
	Warnings []sdk.Warning `json:"warnings,omitempty"`
}

func ruleAnswer(rule *Rule) ruleWritten {
	answer := ruleWritten{Name: rule.Name}
	for _, reason := range rule.Warnings {
		answer.Warnings = append(answer.Warnings, sdk.Warning{Validator: rule.Name, Reason: reason, Path: sdk.JoinPath(rulesRoot, rule.Name)})
	}
	return answer
}

// trialAnswer is the answer to a trial.
type trialAnswer struct {
	*Trial
	Advice []string `json:"advice,omitempty"`
}

// impactReporter is a [Rules] that can warn of the stored nodes that an installed rule refuses.
type impactReporter interface {
	Impact(ctx context.Context, c Caller, name string) []string
}

func (h rules) tryRule(c *call, rule *Rule) (any, error) {
	return h.ruleTask(c, true, func(ctx context.Context, caller Caller) (any, error) {
		trial, err := h.work.Try(ctx, caller, rule)
		return trialAnswer{trial, rule.Warnings}, err
	})
}

func (h rules) installRule(c *call, rule *Rule) (any, error) {
	return h.ruleTask(c, false, func(ctx context.Context, caller Caller) (any, error) {
		err := h.work.Install(ctx, caller, rule)
		return created{ruleAnswer(rule)}, err
	})
}

// ruleChange is the body of a request that changes a rule.
type ruleChange struct {
	Rule
	Mode  string `json:"mode"`
	Mzxid Zxid   `json:"mzxid"` // of the rule's node as the client has seen it; 0: any
}

// guardedCaller refuses to set a node that no longer has an mzxid. The version in the operation covers a later change.
type guardedCaller struct {
	Caller
	mzxid int64
}

// Do implements Caller.
func (g guardedCaller) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Kind == sdk.OpSetData && g.mzxid != 0 {
		now, err := g.Caller.Do(ctx, sdk.Op{Kind: sdk.OpExists, Path: op.Path})
		if err != nil || now.Stat.Mzxid != g.mzxid {
			return sdk.Result{}, cmp.Or[error](err, explained(sdk.CodeBadVersion).saying("the rule has changed meanwhile: look at it again"))
		}
	}
	return g.Caller.Do(ctx, op)
}

// changeRule sets the mode of a rule, or rewrites it.
func (h rules) changeRule(c *call, wanted *ruleChange) (any, error) {
	switch {
	case wanted.Mode == "":
		return h.ruleTask(c, false, func(ctx context.Context, caller Caller) (any, error) {
			err := h.work.Rewrite(ctx, guardedCaller{caller, int64(wanted.Mzxid)}, &wanted.Rule)
			return ruleAnswer(&wanted.Rule), err
		})
	case !slices.Contains([]string{"enforce", "warn", "audit", "off"}, wanted.Mode):
		return nil, bad("mode: %q is none of enforce, warn, audit, off", wanted.Mode)
	case !reflect.DeepEqual(wanted.Rule, Rule{Name: wanted.Name}):
		return nil, bad("a request with mode has only the name and the mzxid beside it")
	}
	return h.ruleTask(c, false, func(ctx context.Context, caller Caller) (any, error) {
		err := h.work.SetMode(ctx, guardedCaller{caller, int64(wanted.Mzxid)}, wanted.Name, wanted.Mode)
		if reporter, ok := h.work.(impactReporter); ok && err == nil {
			wanted.Warnings = reporter.Impact(ctx, caller, wanted.Name)
		}
		return ruleAnswer(&wanted.Rule), err
	})
}

// compilingFactor is how many times more memory it takes to compile a rule than to parse it.
const compilingFactor = 8

func (h rules) ruleTask(c *call, onlyReads bool, work taskFunc) (any, error) {
	if h.work == nil {
		return nil, errNoTask
	}
	if err := c.account.keep(c.ctx, sdk.ForWork, compilingFactor*parsingCost(c.body)); err != nil {
		return nil, err
	}
	return runTask(taskCaller{call: c}, onlyReads, work)
}
