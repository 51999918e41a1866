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
	cluster, err := open(ctx, c)
	if err != nil {
		return nil, err
	}
	plan, err := cluster.Plan(ctx, file.Nodes, subtree.Options{OnlyNew: !options.Overwrite, Guarded: true, KeepPrivate: true})
	if err != nil {
		return nil, explain(err)
	}
	review := plan.Review()
	shown := &http.Plan{Steps: stepsOf(plan, options.DryRun), Fingerprint: review.ID()}
	if options.Fingerprint != nil {
		if err := review.Check(*options.Fingerprint); err != nil {
			return nil, explain(err)
		}
	}
	readers, err := protection.Lost(ctx, &session{caller: c}, protection.OfFile(file), plan.Copies)
	if err != nil {
		return nil, explain(err)
	}
	switch err = readers.Refusal(options.AllowNewReaders, "the option allow_new_readers"); {
	case err != nil:
		err, readers.Exposed = codedError{err, sdk.CodeBadArguments}, nil
	case options.DryRun:
		err = plan.Try(ctx)
	default:
		err = plan.Write(ctx)
	}
	if errors.Is(err, sdk.CodeBadVersion) {
		err = fmt.Errorf("another client has changed a node meanwhile, which keeps that change; %w", err)
	}
	if len(plan.Refused) > 1 {
		var others []string
		for _, refused := range plan.Refused[1:] {
			others = append(others, refused.String())
		}
		err = fmt.Errorf("%w; %s", err, strings.Join(others, "; "))
	}
	if err == nil && len(plan.Unfinished) > 0 {
		err = fmt.Errorf("incomplete: %s", strings.Join(plan.Unfinished[:min(len(plan.Unfinished), 10)], "; "))
	}
	if err != nil && !options.DryRun {
		return nil, err
	}
	shown.Warnings = slices.Concat(readers.Exposed, readers.Warnings, plan.Warnings)
	if err != nil {
		shown.Problem = err.Error()
	}
	if plan.Untried > 0 {
		shown.Warnings = append(shown.Warnings, fmt.Sprintf("changes that the server cannot judge before it has made others: %d", plan.Untried))
	}
	return shown, nil
}
