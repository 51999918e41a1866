package httptasks

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// Subtrees implements http.Subtrees.
type Subtrees struct{}

// codedError gives an error the code by which the API selects a status, and keeps its text.
type codedError struct {
	error
	code sdk.Code
}

func (e codedError) Unwrap() error { return e.code }

var errTooLarge = codedError{fmt.Errorf("the subtree has more than %d nodes or %d MiB; use 'grove cp', or 'grove export' and 'grove import'",
	maxNodes, http.MaxFile>>20), sdk.CodeTooLarge}

// explain gives the errors of package subtree their codes.
func explain(err error) error {
	if _, exists := errors.AsType[subtree.ExistsError](err); exists {
		return codedError{fmt.Errorf("%w, so nothing is written without overwrite", err), sdk.CodeNodeExists}
	}
	if _, changed := errors.AsType[*subtree.PlanChangedError](err); changed {
		return fmt.Errorf("%w; nothing is written", err)
	}
	if _, hidden := errors.AsType[subtree.HiddenACLError](err); hidden {
		return codedError{err, sdk.CodeNoAuth}
	}
	if _, doubt := errors.AsType[subtree.DoubtError](err); doubt {
		return codedError{fmt.Errorf("%w; node_by_node=true, or 'grove export --node-by-node', accepts that", err), sdk.CodeBadVersion}
	}
	if errors.Is(err, errLimit) || errors.Is(err, subtree.ErrTooLarge) {
		return errTooLarge
	}
	return err
}

// lister is a session that lists fewer nodes than its limit.
type lister struct {
	session
	limit  int64
	counts sync.Map // of the children by path, because a copy may list a node several times
	listed atomic.Int64
}

// Children implements subtree.Session.
func (l *lister) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	names, stat, err := l.session.Children(ctx, path)
	earlier, _ := l.counts.Swap(path, len(names))
	counted, _ := earlier.(int)
	if l.listed.Add(int64(len(names)-counted)) >= l.limit {
		return nil, stat, errLimit
	}
	return names, stat, err
}

func open(ctx context.Context, c http.Caller) (*subtree.Cluster, error) {
	return subtree.Open(ctx, &lister{session: session{caller: c}, limit: maxNodes}, c.Credentials())
}

// file collects a text of at most http.MaxFile bytes.
type file struct {
	text strings.Builder
	full bool
}

// Write implements io.Writer.
func (f *file) Write(part []byte) (int, error) {
	if f.full = f.full || f.text.Len()+len(part) > http.MaxFile; f.full {
		return 0, errLimit
	}
	return f.text.Write(part)
}

// Export implements http.Subtrees.
func (Subtrees) Export(ctx context.Context, c http.Caller, options http.ExportOptions) (*http.Exported, error) {
	cluster, err := open(ctx, c)
	if err != nil {
		return nil, err
	}
	export, err := cluster.Export(ctx, options.Path, subtree.ExportOptions{WithoutACL: options.WithoutACL, NodeByNode: options.NodeByNode})
	if err != nil {
		return nil, explain(err)
	}
	guards, err := protection.OfExport(ctx, &session{caller: c}, export)
	if err != nil {
		return nil, explain(err)
	}
	var out file
	var unrecorded []string
	if options.JSON {
		unrecorded, err = protection.WriteJSON(&out, export, guards)
	} else {
		err = cmp.Or(protection.WriteComments(&out, guards), export.WriteYAML(&out))
	}
	if out.full { // the encoder of YAML does not wrap the error
		return nil, errTooLarge
	}
	warning := strings.Join(unrecorded, "\n")
	return &http.Exported{File: out.text.String(), Nodes: export.Len(), Ephemerals: len(export.Ephemerals), Warning: warning}, err
}

// Import implements http.Subtrees.
func (Subtrees) Import(ctx context.Context, c http.Caller, text []byte, options http.WriteOptions) (*http.Plan, error) {
	file, err := subtree.ParseFile("the file", bytes.NewReader(text), http.MaxFile)
	if err != nil {
		return nil, explain(err)
	}
	if len(file.Nodes) > maxNodes+sdk.MaxPutParents { // the largest export fits with its parents
		return nil, errTooLarge
	}
	im := newImport(options.PlanOptions)
	im.Client = &lister{session: session{caller: c}, limit: maxNodes}
	im.OnlyNew = !options.Overwrite
	im.Overwrite = options.Overwrite
	im.MaxBytes = 0 // the size of the file and the number of its nodes bound the plan
	im.Restore = &dirimport.Restore{
		Copy: subtree.Copy{Nodes: file.Nodes}, Logins: c.Credentials(), Guards: protection.OfFile(file), AllowNewReaders: options.AllowNewReaders,
	}
	plan, err := im.Run(ctx)
	if plan == nil {
		return nil, explain(err)
	}
	plan.Notices = slices.Concat(plan.Unprotected, plan.Notices)
	for _, c := range plan.Conflicts {
		plan.Notices = append(plan.Notices, "the import undoes a change by hand: "+c.String())
	}
	plan.Applied = 0 // the error has the count already
	return answer(plan, im.DryRun, explainImport(plan, err))
}

// explainImport adds to the error of an import all refusals but the first, or else reports what the import has left undone.
func explainImport(plan *dirimport.Plan, err error) error {
	var refusals []string
	for _, c := range plan.Changes {
		if c.Rule != "" {
			refusals = append(refusals, c.Refusal())
		}
	}
	_, exposes := errors.AsType[protection.NewReadersError](err)
	switch {
	case exposes:
		return codedError{err, sdk.CodeBadArguments}
	case len(refusals) > 1:
		return fmt.Errorf("%w; %s", err, strings.Join(refusals[1:], "; "))
	case err == nil && len(plan.Unfinished) > 0:
		return fmt.Errorf("incomplete: %s", strings.Join(plan.Unfinished[:min(len(plan.Unfinished), 10)], "; "))
	}
	return err
}
