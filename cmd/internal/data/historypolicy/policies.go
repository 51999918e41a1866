package historypolicy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	core "github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Client is what there is to do with the tree; *client.Client does it.
type Client interface {
	Reader
	own.Client
	Set(ctx context.Context, path string, data []byte, version int32) (sdk.Stat, error)
	Delete(ctx context.Context, path string, version int32) error
}

// Reader reads the policies.
type Reader interface {
	Get(ctx context.Context, path string) ([]byte, sdk.Stat, error)
	Children(ctx context.Context, path string) ([]string, sdk.Stat, error)
}

// ParseAge reads a time such as 30d, 12h or 1h30m.
func ParseAge(text string) (time.Duration, error) {
	if days, ok := strings.CutSuffix(text, "d"); ok {
		n, err := strconv.ParseUint(days, 10, 16)
		if err != nil {
			return 0, fmt.Errorf("age %q is not a number of days such as 30d", text)
		}
		return time.Duration(n) * 24 * time.Hour, nil
	}
	age, err := time.ParseDuration(text)
	if err != nil || age <= 0 {
		return 0, fmt.Errorf("age %q is not a time such as 12h or 30d", text)
	}
	return age, nil
}

// On has the history of path and everything below it kept from now on, or kept by another policy. The policy is its
// creator's, as [own.Create] makes it.
func On(ctx context.Context, k Client, path string, p core.Policy) error {
	if err := check(path, p); err != nil {
		return fmt.Errorf("history on %s: %w", path, err)
	}
	data, err := json.Marshal(p)
	if err != nil {
		return err
	}
	node := core.PolicyPath(path)
	err = own.Create(ctx, k, node, data)
	if errors.Is(err, sdk.CodeNodeExists) {
		_, err = k.Set(ctx, node, data, sdk.AnyVersion)
	}
	return err
}

func check(path string, p core.Policy) error {
	switch err := sdk.ValidatePath(path); {
	case err != nil:
		return err
	case sdk.Below(path, core.Root):
		return errors.New("Grove keeps no history of the nodes with the history")
	}
	return p.Check()
}

// Off deletes the history of path and of everything below it. If a path above has a policy, path becomes an exception from
// it.
func Off(ctx context.Context, k Client, path string) error {
	policies, err := List(ctx, k)
	if err != nil {
		return err
	}
	for above, _ := sdk.SplitPath(path); above != ""; above, _ = sdk.SplitPath(above) {
		if i := slices.IndexFunc(policies, func(p Policy) bool { return p.Path == above && p.Wrong == nil }); i >= 0 {
			if policies[i].Keep > 0 {
				return On(ctx, k, path, core.NewPolicy(0))
			}
			break
		}
	}
	err = k.Delete(ctx, core.PolicyPath(path), sdk.AnyVersion)
	if errors.Is(err, sdk.CodeNoNode) {
		return fmt.Errorf("history off %s: there is no policy for this path", path)
	}
	return err
}

// Policy is what is kept of a path. Wrong says why it is nothing.
type Policy struct {
	Path string
	core.Policy
	Wrong error

	SpaceBytes int64 // limits all history of the path's space; 0: none, or not known
}

// AddQuotas gives each policy the quota of the innermost space that has its path.
func AddQuotas(policies []Policy, spaces []access.Space) {
	for i := range policies {
		var inner access.Space
		for _, space := range spaces {
			if sdk.Below(policies[i].Path, space.Path) && len(space.Path) > len(inner.Path) {
				inner = space
			}
		}
		policies[i].SpaceBytes = inner.MaxBytes
	}
}

// shownBytes returns the lower of the two limits of bytes.
func (p Policy) shownBytes() string {
	if 0 < p.SpaceBytes && p.SpaceBytes < p.Bytes {
		return fmt.Sprint(p.SpaceBytes, " (quota of the space)")
	}
	return fmt.Sprint(p.Bytes)
}

// List returns the policies that the client may read, sorted by path. A malformed policy has the reason in its field Wrong.
func List(ctx context.Context, k Reader) ([]Policy, error) {
	names, _, err := k.Children(ctx, core.PoliciesRoot)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	policies := make([]Policy, 0, len(names))
	for _, name := range names {
		data, _, err := k.Get(ctx, sdk.JoinPath(core.PoliciesRoot, name))
		if errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNoAuth) {
			continue // it has gone meanwhile, or concerns other users
		}
		if err != nil {
			return nil, err
		}
		policies = append(policies, read(name, data))
	}
	slices.SortFunc(policies, func(a, b Policy) int { return strings.Compare(a.Path, b.Path) })
	return policies, nil
}

func read(name string, data []byte) (p Policy) {
	if p.Path, p.Wrong = core.Path(name); p.Wrong != nil {
		p.Path = name
		return p
	}
	p.Policy, p.Wrong = core.ParsePolicy(data)
	return p
}

// MarshalJSON is how the command line shows a policy.
func (p Policy) MarshalJSON() ([]byte, error) {
	if p.Wrong != nil {
		return json.Marshal(struct {
			Path  string `json:"path"`
			Wrong string `json:"wrong"`
		}{p.Path, p.Wrong.Error()})
	}
	return json.Marshal(struct {
		Path       string      `json:"path"`
		Policy     core.Policy `json:"policy"`
		SpaceBytes int64       `json:"space_bytes,omitempty"`
	}{p.Path, p.Policy, p.SpaceBytes})
}

// PrintPolicies writes them as a table.
func PrintPolicies(out io.Writer, policies []Policy) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "PATH\tKEEP\tAGE\tENTRIES\tBYTES")
	for _, p := range policies {
		switch {
		case p.Wrong != nil:
			fmt.Fprintf(w, "%s\tnothing: %v\n", p.Path, p.Wrong)
		case p.Keep == 0:
			fmt.Fprintf(w, "%s\tnothing\n", p.Path)
		default:
			fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%s\n", p.Path, p.Keep, age(p.Age), p.Entries, p.shownBytes())
		}
	}
	return w.Flush()
}

func age(d time.Duration) string {
	switch day := 24 * time.Hour; {
	case d == 0:
		return "any"
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	}
	return d.String()
}
