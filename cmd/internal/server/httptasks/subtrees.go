package httptasks

import (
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

var errChanged = codedError{errors.New("the nodes have changed since the preview, so nothing is written"), sdk.CodeBadVersion}

// explain gives the errors of package subtree their codes.
func explain(err error) error {
	if _, exists := errors.AsType[subtree.ExistsError](err); exists {
		return codedError{fmt.Errorf("%w, so nothing is written without overwrite", err), sdk.CodeNodeExists}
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

// lister is a session that lists at most maxNodes.
type lister struct {
	session
	counts sync.Map // of the children by path, because a copy may list a node several times
	listed atomic.Int64
}

// Children implements subtree.Session.
func (l *lister) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	names, stat, err := l.session.Children(ctx, path)
	earlier, _ := l.counts.Swap(path, len(names))
	counted, _ := earlier.(int)
	if l.listed.Add(int64(len(names)-counted)) >= maxNodes {
		return nil, stat, errLimit
	}
	return names, stat, err
}

func open(ctx context.Context, c http.Caller) (*subtree.Cluster, error) {
	return subtree.Open(ctx, &lister{session: session{caller: c}}, c.Credentials())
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
	nodes, err := subtree.ParseFile("the file", text, http.MaxFile)
	if err != nil {
		return nil, explain(err)
	}
	return write(ctx, c, nodes, options, true, func(copies []subtree.Copied) (protection.Readers, error) {
		return protection.Lost(ctx, &session{caller: c}, protection.OfFile(text, nodes), copies)
	})
}

// Copy implements http.Subtrees.
func (Subtrees) Copy(ctx context.Context, c http.Caller, from, to string, options http.WriteOptions) (*http.Plan, error) {
	if parent, _ := sdk.SplitPath(to); parent != "" { // a new one could be open to all
		if _, _, err := (&session{caller: c}).Get(ctx, parent); errors.Is(err, sdk.CodeNoNode) {
			return nil, err
		}
	}
	reader := &lister{session: session{caller: c}}
	cluster, err := subtree.Open(ctx, reader, nil)
	if err != nil {
		return nil, err
	}
	source, err := cluster.ReadAtOnce(ctx, from, subtree.Extent{})
	if err != nil {
		return nil, explain(err)
	}
	var warnings []string
	if source.Doubt != nil {
		warnings = append(warnings, source.Doubt.Error())
	}
	export, err := cluster.ExportOf(ctx, source, false)
	if err != nil {
		return nil, explain(err)
	}
	if export.Len()*len(to) > http.MaxFile {
		return nil, errTooLarge
	}
	nodes, err := export.MovedTo(to)
	if err != nil {
		return nil, err
	}
	size := 0
	for i := range nodes {
		if size += len(nodes[i].Path) + len(nodes[i].Data); size > http.MaxFile {
			return nil, errTooLarge
		}
	}
	if nodes, err = subtree.WithParents(nodes, http.MaxFile); err != nil {
		return nil, explain(err)
	}
	plan, err := write(ctx, c, nodes, options, false, func(copies []subtree.Copied) (protection.Readers, error) {
		for i := range copies {
			copies[i].From = subtree.Rebase(copies[i].To, to, from)
			if copies[i].FromACL == nil { // the export leaves out the open ACL
				copies[i].FromACL = sdk.OpenACL()
			}
		}
		return protection.NewReaders(ctx, reader, reader, copies)
	})
	if left := export.Ephemerals; len(left) > 0 {
		warnings = append(warnings, fmt.Sprintf("ephemeral nodes are left out: %d, such as %s", len(left), left[0]))
	}
	if err == nil {
		plan.Warnings = append(plan.Warnings, warnings...)
	}
	return plan, err
}

// write writes or tries a copy. newReaders compares the protection of its data with that of the original.
func write(ctx context.Context, c http.Caller, nodes []subtree.Node, options http.WriteOptions, fromFile bool,
	newReaders func([]subtree.Copied) (protection.Readers, error),
) (*http.Plan, error) {
	if len(nodes) > maxNodes+sdk.MaxPutParents { // the largest export fits with its parents
		return nil, errTooLarge
	}
	cluster, err := open(ctx, c)
	if err != nil {
		return nil, err
	}
	plan, err := cluster.Plan(ctx, nodes, subtree.Options{OnlyNew: !options.Overwrite, Guarded: true, KeepPrivate: true, FromFile: fromFile})
	if err != nil {
		return nil, explain(err)
	}
	shown := &http.Plan{Steps: stepsOf(plan, options.DryRun), Fingerprint: plan.Fingerprint()}
	if options.Fingerprint != nil && *options.Fingerprint != shown.Fingerprint {
		return nil, errChanged
	}
	readers, err := newReaders(plan.Copies)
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
