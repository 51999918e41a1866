package rules

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// chunkSize limits the bytes of a module in one node, because each write must fit into one request.
const chunkSize = 256 << 10

// Module holds the WebAssembly code of a validator. The tree stores it as a node with a manifest, and one child for each
// chunk.
type Module struct {
	Digest string
	Code   []byte
}

// NewModule returns the module with this code.
func NewModule(code []byte) *Module {
	sum := sha256.Sum256(code)
	return &Module{Digest: hex.EncodeToString(sum[:]), Code: code}
}

// modulePath returns the node of a module in a space.
func modulePath(space, digest string) string { return sdk.JoinPath(admit.ModuleRoot, space+digest) }

func (m *Module) manifest() []byte {
	data, err := json.Marshal(struct {
		Size   int `json:"size"`
		Chunks int `json:"chunks"`
	}{len(m.Code), (len(m.Code) + chunkSize - 1) / chunkSize})
	if err != nil {
		panic(fmt.Sprintf("two numbers as JSON: %v", err))
	}
	return data
}

// upload writes the nodes of the module that are missing or wrong. So it only reads a complete module, and completes an
// interrupted upload.
func (m *Module) upload(ctx context.Context, c *client.Client, space string) error {
	path := modulePath(space, m.Digest)
	if err := putNode(ctx, c, path, m.manifest()); err != nil {
		return err
	}
	names, _, err := c.Children(ctx, path)
	if err != nil {
		return err
	}
	i := 0
	for chunk := range slices.Chunk(m.Code, chunkSize) {
		name := fmt.Sprintf("%04d", i)
		names = slices.DeleteFunc(names, func(n string) bool { return n == name })
		if err := putNode(ctx, c, sdk.JoinPath(path, name), chunk); err != nil {
			return err
		}
		i++
	}
	for _, stray := range names {
		if _, err := subtree.DeleteTree(ctx, c, sdk.JoinPath(path, stray)); err != nil {
			return err
		}
	}
	return nil
}

// putNode creates a node with this data, or sets the data if it differs. Only the creator can change the nodes that
// putNode creates, parents included.
func putNode(ctx context.Context, c *client.Client, path string, data []byte) error {
	old, _, err := c.Get(ctx, path)
	switch {
	case err == nil && bytes.Equal(old, data):
		return nil
	case errors.Is(err, sdk.CodeNoNode):
		err = own.Create(ctx, c, path, data)
	case err == nil:
		_, err = c.Set(ctx, path, data, sdk.AnyVersion)
	}
	return err
}

// withModules uploads the modules of a plan, and calls write. It then deletes the modules that no rule uses any more: those
// of the replaced rules, and the new ones if the write has failed. The leader deletes what is left over after an hour.
func (p *Plan) withModules(ctx context.Context, c *client.Client, write func() error) (err error) {
	defer timeout.Pause(ctx)()
	var uploaded, replaced []string
	for _, m := range p.modules {
		uploaded = append(uploaded, m.Digest)
		err = retryStep(ctx, func(ctx context.Context) error { return m.upload(ctx, c, p.From.Space) })
		if err != nil {
			break
		}
	}
	if err == nil {
		err = write()
	}
	for _, name := range slices.Concat(p.Changed, p.Removed) {
		var was Named
		_ = json.Unmarshal(p.From.Data(name), &was) // a node that is no rule has no module
		replaced = append(replaced, was.Module, was.Previous)
	}
	switch {
	case errors.Is(err, client.ErrUnknownOutcome):
	case err != nil:
		_ = deleteUnused(ctx, c, p.From.Space, slices.Concat(uploaded, replaced))
	case p.From.whole: // apply goes on to print what it has changed
		_ = deleteUnused(ctx, c, p.From.Space, replaced)
	default:
		return deleteUnused(ctx, c, p.From.Space, replaced)
	}
	return err
}

// deleteUnused calls deleteUnusedModule for several modules, and gives each the full timeout.
func deleteUnused(ctx context.Context, c *client.Client, space string, digests []string) (err error) {
	defer timeout.Pause(ctx)()
	slices.Sort(digests)
	for _, digest := range slices.Compact(digests) {
		err = errors.Join(err, timeout.Step(ctx, func(ctx context.Context) error { return deleteUnusedModule(ctx, c, space, digest) }))
	}
	return err
}

// deleteUnusedModule deletes the module with this digest, unless the digest is empty or a rule still names it.
func deleteUnusedModule(ctx context.Context, c *client.Client, space, digest string) error {
	if digest == "" {
		return nil
	}
	rules, err := readAll(ctx, c, func(name string) bool { return SpacePrefix(name) != space })
	if err != nil {
		return err
	}
	if slices.ContainsFunc(rules, func(r Named) bool { return r.usesModule(digest) && SpacePrefix(r.Name) == space }) {
		return nil
	}
	_, err = subtree.DeleteTree(ctx, c, modulePath(space, digest))
	if errors.Is(err, sdk.CodeNoNode) {
		return nil
	}
	return err
}

// Download reads the chunks of a module, joins them, and checks the digest.
func Download(ctx context.Context, c *client.Client, space, digest string) ([]byte, error) {
	path := modulePath(space, digest)
	names, _, err := c.Children(ctx, path)
	if err != nil {
		return nil, err
	}
	slices.Sort(names)
	var code []byte
	for _, name := range names {
		chunk, _, err := c.Get(ctx, sdk.JoinPath(path, name))
		if err != nil {
			return nil, err
		}
		code = append(code, chunk...)
	}
	if NewModule(code).Digest != digest {
		return nil, fmt.Errorf("%s: the module is damaged: install it again", path)
	}
	return code, nil
}
