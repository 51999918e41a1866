package http

import (
	"cmp"
	"context"
	"fmt"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

// MaxFile limits the bytes of a file that the API exports or imports.
const MaxFile = 4 << 20

// Subtrees reads and writes subtrees as the commands export, import, cp, history, diff and rollback do.
type Subtrees interface {
	Export(ctx context.Context, c Caller, options ExportOptions) (*Exported, error)
	Import(ctx context.Context, c Caller, file []byte, options WriteOptions) (*Plan, error)
	Copy(ctx context.Context, c Caller, from, to string, options WriteOptions) (*Plan, error)

	Transactions(ctx context.Context, c Caller, path string, until int64, limit int) (*Transactions, error)
	Transaction(ctx context.Context, c Caller, path string, zxid int64) ([]Step, error)
	Revert(ctx context.Context, c Caller, wanted *Reverting) (*Plan, error)
}

// ExportOptions say what an export contains.
type ExportOptions struct {
	Path       string
	JSON       bool // otherwise YAML
	WithoutACL bool
	NodeByNode bool // otherwise the file shows one instant
}

// Exported is the answer to an export.
type Exported struct {
	File       string `json:"file"`
	Nodes      int    `json:"nodes"`
	Ephemerals int    `json:"ephemerals"` // that the file leaves out

	Warning string `json:"warning,omitempty"` // one line for each protection that the file does not record
}

// WriteOptions say how an import or a copy writes.
type WriteOptions struct {
	Overwrite bool `json:"overwrite"` // otherwise nothing is written if one of the nodes exists
	Delete    bool `json:"-"`         // a copy deletes the nodes that its source lacks
	Move      bool `json:"-"`         // the transaction of a copy deletes its source
	Parents   bool `json:"-"`         // a copy creates the missing parents of its destination
	PlanOptions
}

// PlanOptions apply to every request that writes a Plan.
type PlanOptions struct {
	DryRun          bool `json:"dry_run"`           // the server judges the steps, and changes nothing
	AllowNewReaders bool `json:"allow_new_readers"` // otherwise nothing is written if data leaves its space, or gets new readers
	Split           bool `json:"split"`             // otherwise nothing is written if the plan needs several transactions

	Fingerprint *string `json:"fingerprint"` // of a dry run: the server refuses a plan with another one
}

// Plan is the answer to an import, a copy or a revert: what it has done, or would do.
type Plan struct {
	Steps    []Step   `json:"steps"`
	Warnings []string `json:"warnings,omitempty"`
	Problem  string   `json:"problem,omitempty"`  // of a dry run: why the real run would fail
	LeftOut  *LeftOut `json:"left_out,omitempty"` // of a revert

	Fingerprint string `json:"fingerprint"` // the ID of the plan, as the commands print it
}

// Step is one change of a Plan.
type Step struct {
	Do   string `json:"do"` // create, set, replace, delete, acl or counter
	Path string `json:"path"`
	Note string `json:"note,omitempty"` // what changes, if Before and After do not show it

	// A dry run has the data that the step overwrites and the data that it writes, if both are text and not too long.
	Before *string `json:"before,omitempty"`
	After  *string `json:"after,omitempty"`

	Diff     string `json:"diff,omitempty"`     // of a past transaction, in the unified format
	Indented bool   `json:"indented,omitempty"` // Diff compares JSON with added indents, because the data is one line
}

// subtrees exports, imports and copies subtrees.
type subtrees struct{ work Subtrees }

func (s subtrees) routes() []route {
	return []route{
		{"GET /v1/export", "path format without_acl node_by_node", working, onPath(s.exportTree)},
		{"POST /v1/import", "", working, s.importTree},
		{"POST /v1/copy", "", working, withBody(s.copyTree)},
		{"GET /v1/transactions", "path before limit", working, onPath(s.listTransactions)},
		{"GET /v1/transaction", "path zxid", working, onPath(s.getTransaction)},
		{"POST /v1/revert", "", working, withBody(s.revert)},
	}
}

func (s subtrees) exportTree(c *call, path string) (any, error) {
	withoutACL, err := c.query.flag("without_acl")
	if err != nil {
		return nil, err
	}
	nodeByNode, err := c.query.flag("node_by_node")
	if err != nil {
		return nil, err
	}
	format := cmp.Or(c.query.Get("format"), "yaml")
	if format != "yaml" && format != "json" {
		return nil, bad("format: %q is neither yaml nor json", format)
	}
	return s.subtreeTask(c, true, func(ctx context.Context, caller Caller) (any, error) {
		return s.work.Export(ctx, caller, ExportOptions{Path: path, JSON: format == "json", WithoutACL: withoutACL, NodeByNode: nodeByNode})
	})
}

func (s subtrees) importTree(c *call) (any, error) {
	var wanted struct {
		jsonop.Content
		WriteOptions
	}
	if err := c.decode(&wanted); err != nil {
		return nil, err
	}
	file, err := wanted.Bytes()
	if err != nil {
		return nil, err
	}
	if len(file) > MaxFile {
		return nil, errTooLarge(fmt.Sprintf("the file has more than %d MiB; use 'grove import'", MaxFile>>20))
	}
	if err := c.account.keep(c.ctx, sdk.ForWork, parsingCost(file)); err != nil {
		return nil, err
	}
	return s.subtreeTask(c, wanted.DryRun, func(ctx context.Context, caller Caller) (any, error) {
		return s.work.Import(ctx, caller, file, wanted.WriteOptions)
	})
}

// copying is the body of a request for a copy.
type copying struct {
	From    string `json:"from"`
	To      string `json:"to"`
	Delete  bool   `json:"delete"`
	Move    bool   `json:"move"`
	Parents bool   `json:"parents"`
	WriteOptions
}

func (s subtrees) copyTree(c *call, wanted *copying) (any, error) {
	for key, path := range map[string]string{"from": wanted.From, "to": wanted.To} {
		if err := sdk.ValidatePath(path); err != nil {
			return nil, bad("%s: %v", key, err)
		}
	}
	if wanted.From == wanted.To {
		return nil, bad("%s cannot be copied onto itself", wanted.From)
	}
	if wanted.Move && (wanted.Overwrite || wanted.Delete) {
		return nil, bad("a move replaces no node; leave out overwrite and delete")
	}
	if wanted.Move && wanted.Split {
		return nil, bad("a move is always one transaction; leave out split")
	}
	wanted.WriteOptions.Delete, wanted.WriteOptions.Move = wanted.Delete, wanted.Move
	wanted.WriteOptions.Parents = wanted.Parents
	return s.subtreeTask(c, wanted.DryRun, func(ctx context.Context, caller Caller) (any, error) {
		return s.work.Copy(ctx, caller, wanted.From, wanted.To, wanted.WriteOptions)
	})
}

func (s subtrees) subtreeTask(c *call, onlyReads bool, work taskFunc) (any, error) {
	if s.work == nil {
		return nil, errNoTask
	}
	return runTask(taskCaller{call: c, keepsData: true}, onlyReads, work)
}
