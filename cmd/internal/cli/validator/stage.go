package validator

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
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// chunkSize limits the bytes of a module in one node, because each write must fit into one request.
const chunkSize = 256 << 10

// module holds the WebAssembly code of a validator. The tree stores it as a node with a manifest, and one child for each
// chunk.
type module struct {
	digest string
	code   []byte
	space  string // see spacePrefix
}

func newModule(code []byte) module {
	sum := sha256.Sum256(code)
	return module{digest: hex.EncodeToString(sum[:]), code: code}
}

func (m module) path() string { return sdk.JoinPath(modulesRoot, m.space+m.digest) }

func (m module) manifest() []byte {
	data, err := json.Marshal(struct {
		Size   int `json:"size"`
		Chunks int `json:"chunks"`
	}{len(m.code), (len(m.code) + chunkSize - 1) / chunkSize})
	if err != nil {
		panic(fmt.Sprintf("two numbers as JSON: %v", err))
	}
	return data
}

// upload writes the nodes of the module that are missing or wrong. So it only reads a complete module, and completes an
// interrupted upload.
func (m module) upload(ctx context.Context, c *client.Client) error {
	if err := putNode(ctx, c, m.path(), m.manifest()); err != nil {
		return err
	}
	names, _, err := c.Children(ctx, m.path())
	if err != nil {
		return err
	}
	i := 0
	for chunk := range slices.Chunk(m.code, chunkSize) {
		name := fmt.Sprintf("%04d", i)
		names = slices.DeleteFunc(names, func(n string) bool { return n == name })
		if err := putNode(ctx, c, sdk.JoinPath(m.path(), name), chunk); err != nil {
			return err
		}
		i++
	}
	for _, stray := range names {
		if err := subtree.DeleteTree(ctx, c, sdk.JoinPath(m.path(), stray)); err != nil {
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

// deleteUnusedModule deletes the module with this digest, unless the digest is empty or a rule still names it.
func deleteUnusedModule(ctx context.Context, c *client.Client, space, digest string) error {
	if digest == "" {
		return nil
	}
	rules, err := readRules(ctx, c)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(rules, func(r rule) bool { return r.usesModule(digest) && spacePrefix(r.Name) == space }) {
		return nil
	}
	err = subtree.DeleteTree(ctx, c, sdk.JoinPath(modulesRoot, space+digest))
	if errors.Is(err, sdk.CodeNoNode) {
		return nil
	}
	return err
}

// downloadModule reads the chunks of a module, joins them, and checks the digest.
func downloadModule(ctx context.Context, c *client.Client, space, digest string) ([]byte, error) {
	path := sdk.JoinPath(modulesRoot, space+digest)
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
	if newModule(code).digest != digest {
		return nil, fmt.Errorf("%s: the module is damaged: install it again", path)
	}
	return code, nil
}
