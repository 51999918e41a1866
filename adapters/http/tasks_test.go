package http_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// tasks implements http.Subtrees and http.Rules. It reads /private as the caller, and notes what it was asked for.
type tasks struct{ asked chan string }

func (f tasks) note(ctx context.Context, c http.Caller, what ...any) error {
	if _, err := c.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: "/private"}); err != nil {
		return fmt.Errorf("/private: %w", err)
	}
	f.asked <- fmt.Sprintln(what...)
	return nil
}

var somePlan = &http.Plan{Steps: []http.Step{{Do: "set", Path: "/a", Note: "n", Before: new("b"), After: new("")}}, Warnings: []string{"w"}, Problem: "p"}

func (f tasks) Export(ctx context.Context, c http.Caller, o http.ExportOptions) (*http.Exported, error) {
	return &http.Exported{File: "[]"}, f.note(ctx, c, "export", o)
}

func (f tasks) Import(ctx context.Context, c http.Caller, file []byte, o http.WriteOptions) (*http.Plan, error) {
	if len(file) == 0 {
		return nil, errors.New("the file is empty")
	}
	return somePlan, f.note(ctx, c, "import", string(file), o.Overwrite, o.DryRun)
}

func (f tasks) Copy(ctx context.Context, c http.Caller, from, to string, o http.WriteOptions) (*http.Plan, error) {
	return somePlan, f.note(ctx, c, "copy", from, to, o.Overwrite, o.Delete, o.DryRun, *o.Fingerprint)
}

func (f tasks) Transactions(ctx context.Context, c http.Caller, path string, until int64, limit int) (*http.Transactions, error) {
	listed := []http.Transaction{{Who: []string{"sasl:ann"}, Changes: []http.NodeChange{{Kind: "changed", Path: path}}, Omitted: 1}}
	return &http.Transactions{Transactions: listed}, f.note(ctx, c, "transactions", path, until, limit)
}

func (f tasks) Transaction(ctx context.Context, c http.Caller, path string, zxid int64) ([]http.Step, error) {
	return []http.Step{{Do: "delete", Path: path, Diff: "-a"}}, f.note(ctx, c, "transaction", path, zxid)
}

func (f tasks) Revert(ctx context.Context, c http.Caller, r *http.Reverting) (*http.Plan, error) {
	return somePlan, f.note(ctx, c, "revert", r.Path, r.Zxid, r.To, r.DryRun)
}

func (f tasks) Try(ctx context.Context, c http.Caller, r *http.Rule) (*http.Trial, error) {
	return &http.Trial{Findings: []http.RefusedNode{}}, f.note(ctx, c, "try", r.Paths, r.CEL)
}

func (f tasks) Install(ctx context.Context, c http.Caller, r *http.Rule) error {
	r.Warnings = []string{"it is weak"}
	return f.note(ctx, c, "install", r.Name, r.Schema)
}

func (f tasks) Rewrite(ctx context.Context, c http.Caller, r *http.Rule) error {
	return f.note(ctx, c, "rewrite", r.Name, r.CEL)
}

func (f tasks) SetMode(ctx context.Context, c http.Caller, name, mode string) error {
	return f.note(ctx, c, "mode", name, mode)
}

// TestTasks: a task gets the request and the identities of its sender, and the answers are as described.
func TestTasks(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host, f := open(t, core.Config{}), tasks{make(chan string, 1)}
		a, without := serve(t, host, http.Config{Subtrees: f, Rules: f}), serve(t, host, http.Config{})
		ann := a.as("ann", "x")
		ann.ask("POST", "/v1/node", `{"path":"/private",`+ownACL+`}`, nil)
		for _, test := range [][4]string{
			{"GET", "/v1/export?path=/a&format=json&without_acl=true&node_by_node=true", "", "export {/a true true true}"},
			{"POST", "/v1/import", `{"data":"[]","dry_run":true}`, "import [] false true"},
			{"POST", "/v1/copy", `{"from":"/a","to":"/b","overwrite":true,"delete":true,"fingerprint":"f"}`, "copy /a /b true true false f"},
			{"GET", "/v1/transactions?path=/a&before=0x10", "", "transactions /a 15 20"},
			{"GET", "/v1/transaction?path=/a&zxid=9", "", "transaction /a 9"},
			{"POST", "/v1/revert", `{"path":"/a","zxid":9,"to":7,"dry_run":true}`, "revert /a 9 7 true"},
			{"POST", "/v1/validators/try", `{"paths":["/a"],"cel":"true"}`, "try [/a] true"},
			{"POST", "/v1/validators", `{"name":"r","paths":["/a"],"schema":"{}"}`, "install r {}"},
			{"PUT", "/v1/validators", `{"name":"r","paths":["/a"],"cel":"false"}`, "rewrite r false"},
			{"PUT", "/v1/validators", `{"name":"r","mode":"off"}`, "mode r off"},
		} {
			ann.ask(test[0], test[1], test[2], nil)
			if got := <-f.asked; got != test[3]+"\n" {
				t.Errorf("%v: %s", test, got)
			}
			a.fails(test[0], test[1], test[2], 403, "NoAuth")
			without.fails(test[0], test[1], test[2], 501, "Unimplemented")
		}
		var installed struct {
			Warnings []struct{ Validator, Reason string }
		}
		ann.ask("POST", "/v1/validators", `{"name":"r","paths":["/a"],"schema":"{}"}`, &installed)
		if <-f.asked; len(installed.Warnings) != 1 || installed.Warnings[0].Reason != "it is weak" {
			t.Errorf("the answer has the warnings %+v", installed.Warnings)
		}
		for _, test := range [][3]string{
			{"GET", "/v1/export?path=/a&format=xml"}, {"POST", "/v1/import", `{}`}, {"POST", "/v1/copy", `{"from":"/a","to":"/a"}`},
			{"GET", "/v1/transaction?path=/a"}, {"GET", "/v1/transactions?path=/a&limit=101"}, {"POST", "/v1/revert", `{"path":"/a"}`},
			{"POST", "/v1/copy", `{"from":"/a","to":"/b","move":true,"split":true}`}, {"POST", "/v1/revert", `{"path":"/a","zxid":"0x-9"}`},
			{"POST", "/v1/copy", `{"from":"/a","to":"b"}`}, {"PUT", "/v1/validators", `{"name":"r","mode":"on"}`},
			{"PUT", "/v1/validators", `{"name":"r","mode":"off","cel":"true"}`}, {"POST", "/v1/validators", `{"name":"r","mode":"enforce"}`},
		} {
			ann.fails(test[0], test[1], test[2], 400, "BadArguments")
		}
		ann.fails("POST", "/v1/import", `{"data":"`+string(slices.Repeat([]byte("x"), http.MaxFile+1))+`"}`, 413, "TooLarge")
		without.ask("GET", "/v1/counters", "", nil)
		without.ask("GET", "/v1/frontends", "", nil)
	})
}
