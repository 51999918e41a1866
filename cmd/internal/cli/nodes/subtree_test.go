package nodes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// A command may take longer than --timeout for a subtree, as long as the server answers.
func TestSubtreeOutlastsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const children, limit = 4 * subtree.MaxInFlight, 2 * subtree.MaxInFlight * time.Millisecond
		server := clienttest.Start(t)
		k, err := client.Dial(t.Context(), server.Config("a"))
		if err != nil {
			t.Fatal(err)
		}
		defer k.Close()
		deletes := 0
		server.Intercept("a", func(kind sdk.OpKind) clienttest.Fault {
			time.Sleep(time.Millisecond)
			if kind == sdk.OpDelete {
				if deletes++; deletes == children {
					return clienttest.LoseReply
				}
			}
			return clienttest.NoFault
		})
		command := func(name string, want int, do func(ctx context.Context) (int, error)) {
			ctx, cancel := timeout.With(t.Context(), limit)
			defer cancel()
			start := time.Now()
			if count, err := do(ctx); err != nil || count != want || time.Since(start) <= limit {
				t.Fatalf("%s: %d nodes, want %d; after %v: %v", name, count, want, time.Since(start), err)
			}
		}
		var nodes []subtree.Node
		if _, err := k.Create(t.Context(), "/big", nil, sdk.ModePersistent, nil); err != nil { // so the import looks for each child
			t.Fatal(err)
		}
		for i := range children {
			nodes = append(nodes, subtree.Node{Path: fmt.Sprintf("/big/%04d", i)})
		}
		command("import", 0, func(ctx context.Context) (int, error) {
			all, err := subtree.WithParents(nodes, 0)
			if err != nil {
				return 0, err
			}
			_, err = (&dirimport.Import{Client: k, Restore: &dirimport.Restore{Copy: subtree.Copy{Nodes: all}}}).Run(ctx)
			return 0, err
		})
		command("export", children+1, func(ctx context.Context) (int, error) {
			all, err := exportTree(ctx, k, "/big", subtree.ExportOptions{}, io.Discard)
			if err != nil {
				return 0, err
			}
			var text bytes.Buffer
			err = all.WriteYAML(&text)
			read, failed := subtree.ParseFile("file", &text, 0)
			return len(read.Nodes) - 1, errors.Join(err, failed) // without the parent /
		})
		command("setacl", 0, func(ctx context.Context) (int, error) {
			return 0, aclChange{client: k, acl: sdk.OpenACL(), working: sdk.OpenACL()}.run(ctx, "/big")
		})
		command("delete", 0, func(ctx context.Context) (int, error) { return 0, deleteTree(ctx, nil, k, "/big", true) })
		if _, there, err := k.Exists(t.Context(), "/big"); there || err != nil {
			t.Errorf("after the delete: exists %v, %v", there, err)
		}
	})
}

// The limit of a file is not that of one node. The files contain zeros, so the command never connects.
func TestImportLimit(t *testing.T) {
	for size, want := range map[int64]bool{9 << 20: false, maxImportFile + 1: true} {
		file := filepath.Join(t.TempDir(), "nodes")
		if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Truncate(file, size)); err != nil {
			t.Fatal(err)
		}
		cmd := importCommand(cli.NewEnv(nil, io.Discard, io.Discard))
		cmd.SetContext(t.Context())
		if err := cmd.RunE(cmd, []string{file}); err == nil || strings.Contains(err.Error(), "is longer than") != want {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
