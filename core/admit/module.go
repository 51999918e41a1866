package admit

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// Nodes is what the door reads of the tree. It may be called at any time without the state's lock.
type Nodes interface {
	// Get returns the node at path with its whole stat. Its data is shared.
	Get(path string) sdk.Node
	// Children returns the names below a node in ascending order, nil when it is not there, and its pzxid.
	Children(path string) (names []string, pzxid int64)
	// Allowed says what would become of a create or setData as things stand: OK, or why it would fail.
	Allowed(who []sdk.Identity, op *sdk.Op) sdk.Code
}

// manifest is the content of a module's node; its chunks are its children, in ascending order of their names.
type manifest struct {
	Size   int `json:"size"`
	Chunks int `json:"chunks"`
}

// What is put together from chunks at most, whatever the manifest says.
const (
	maxModule = 8 << 20 // bytes
	maxChunks = 256
)

// modulePath returns the node of the rule's module. A space has copies of its own, so nobody else depends on them.
func (r *Rule) modulePath() string {
	if r.space != "" {
		return ModuleRoot + "/" + r.space + SpaceMark + r.Module
	}
	return sdk.JoinPath(ModuleRoot, r.Module)
}

// readModule puts a staged module together and checks it against its digest.
func readModule(nodes Nodes, path, digest string) ([]byte, error) {
	node := nodes.Get(path)
	if !node.Present {
		return nil, fmt.Errorf("module %.12s is not installed: there is no node %s", digest, path)
	}
	var m manifest
	if err := json.Unmarshal(node.Data, &m); err != nil {
		return nil, fmt.Errorf("module %.12s: cannot read its node: %w", digest, err)
	}
	chunks, _ := nodes.Children(path)
	switch {
	case m.Chunks > maxChunks || m.Size > maxModule:
		return nil, fmt.Errorf("module %.12s is too large: it has %d chunks of at most %d, and %d bytes of at most %d", digest, m.Chunks, maxChunks, m.Size, maxModule)
	case len(chunks) != m.Chunks:
		return nil, fmt.Errorf("module %.12s is not complete: it has %d of %d chunks", digest, len(chunks), m.Chunks)
	}
	code, err := joinChunks(nodes, path, digest, chunks)
	if err == nil && len(code) != m.Size {
		return nil, fmt.Errorf("module %.12s has %d bytes, and its node says %d", digest, len(code), m.Size)
	}
	return code, err
}

func joinChunks(nodes Nodes, path, digest string, chunks []string) ([]byte, error) {
	var code []byte
	for _, name := range chunks {
		chunk := nodes.Get(sdk.JoinPath(path, name))
		if code = append(code, chunk.Data...); len(code) > maxModule {
			return nil, fmt.Errorf("module %.12s is longer than %d bytes", digest, maxModule)
		}
	}
	if sum := sha256.Sum256(code); hex.EncodeToString(sum[:]) != digest {
		return nil, fmt.Errorf("module %.12s is damaged: its chunks have another SHA-256", digest)
	}
	return code, nil
}

// moduleGuards are what must still be so for a rule to come into force: its module is there, and nobody has touched it
// since it was checked.
func moduleGuards(nodes Nodes, path string) []txn.Guard {
	chunks, pzxid := nodes.Children(path)
	guards := []txn.Guard{
		{Kind: txn.GuardNode, Path: path, Zxid: nodes.Get(path).Stat.Mzxid},
		{Kind: txn.GuardChildren, Path: path, Zxid: pzxid},
	}
	for _, name := range chunks[:min(len(chunks), maxChunks)] {
		chunk := sdk.JoinPath(path, name)
		guards = append(guards, txn.Guard{Kind: txn.GuardNode, Path: chunk, Zxid: nodes.Get(chunk).Stat.Mzxid})
	}
	return guards
}

// importer is the validator of a module.
type importer interface {
	// Imports reports whether the module imports a function of the server; see sdk/shared/abi.
	Imports(name string) bool
}

// checkImports refuses a module whose calls do not fit its rule.
func checkImports(rule *Rule, v sdk.Validator) error {
	module, ok := v.(importer)
	if !ok {
		return nil
	}
	switch {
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

// orphanAge is how long a module that no rule names may lie untouched: whoever stages one installs its rule after that.
const orphanAge = time.Hour

// Orphans lists the nodes of modules that no rule names, now or to go back to, and that nobody has touched for an hour at
// the time given in milliseconds since the Unix epoch: whole ones and those that were never finished. Children stand before
// their parents, and the order is always the same. A node below /grove/modules whose name is no digest is no module, and
// is left alone. As long as there is a rule that cannot be read there are none, for it may name any.
//
// It is a pure function of what nodes gives. Whoever removes them has to make sure that the rules are still the same then.
func Orphans(nodes Nodes, now int64) []string {
	needed, ok := neededModules(nodes)
	if !ok {
		return nil
	}
	var list []string
	modules, _ := nodes.Children(ModuleRoot)
	for _, name := range modules {
		if needed[name] || !isDigest(name[strings.Index(name, SpaceMark)+1:]) {
			continue
		}
		if paths, touched := walk(nodes, sdk.JoinPath(ModuleRoot, name)); now-touched >= orphanAge.Milliseconds() {
			list = append(list, paths...)
		}
	}
	return list
}

// neededModules are the names of the modules that rules need, unless one of them cannot be read.
func neededModules(nodes Nodes) (needed map[string]bool, ok bool) {
	needed = make(map[string]bool)
	names, _ := nodes.Children(RulesRoot)
	for _, name := range names {
		var rule struct{ Module, Previous string }
		if json.Unmarshal(nodes.Get(sdk.JoinPath(RulesRoot, name)).Data, &rule) != nil {
			return nil, false
		}
		needed[rule.Module], needed[rule.Previous] = true, true
		space := name[:strings.Index(name, SpaceMark)+1] // with its mark
		needed[space+rule.Module], needed[space+rule.Previous] = true, true
	}
	return needed, true
}

// walk lists a node after all below it, and tells when one of them was last made or set.
func walk(nodes Nodes, root string) (paths []string, touched int64) {
	stack := []string{root}
	for len(stack) > 0 {
		path := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		paths = append(paths, path)
		touched = max(touched, nodes.Get(path).Stat.Mtime)
		names, _ := nodes.Children(path)
		for _, name := range names {
			stack = append(stack, sdk.JoinPath(path, name))
		}
	}
	slices.Reverse(paths) // every node was met before its children
	return paths, touched
}
