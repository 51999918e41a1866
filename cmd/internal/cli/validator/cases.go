package validator

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/access/acltext"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// caseFile holds a file of test cases: writes, and the verdicts that a module should give.
type caseFile struct {
	Rule  *caseRule           `yaml:"rule"`
	Tree  map[string]caseData `yaml:"tree"` // data by path: the nodes that exist before each case
	Cases []testCase          `yaml:"cases"`

	EtcdRoot string `yaml:"etcd_root"` // "": the usual one
}

// caseRule describes the rule under which the module runs. Without paths, it matches every write.
type caseRule struct {
	Paths    []string  `yaml:"paths"`
	Exclude  []string  `yaml:"exclude"`
	Kinds    []string  `yaml:"kinds"`
	Mode     string    `yaml:"mode"`
	Params   string    `yaml:"params"`
	Reads    string    `yaml:"reads"`
	Fuel     uint64    `yaml:"fuel"`
	Memory   uint64    `yaml:"memory"`
	Super    string    `yaml:"super"`
	Space    string    `yaml:"space"` // the path of the space to which the rule belongs
	Format   string    `yaml:"format"`
	Defaults bool      `yaml:"defaults"`
	Ratchet  bool      `yaml:"ratchet"`
	Settings yaml.Node `yaml:"settings"`
}

// testCase holds one write and the expected verdict: admit, warn, deny, or fail if the module itself should fail.
type testCase struct {
	Name   string `yaml:"name"`
	caseOp `yaml:",inline"`
	Multi  []caseOp            `yaml:"multi"`
	As     []string            `yaml:"as"`   // identities, scheme:id
	Tree   map[string]caseData `yaml:"tree"` // nodes in addition to those of the file
	Expect string              `yaml:"expect"`
	Reason string              `yaml:"reason"` // part of the reason for a refusal or a warning
}

// caseOp describes one operation. Exactly one of the first four fields has its path.
type caseOp struct {
	Create     string    `yaml:"create"`
	Set        string    `yaml:"set"`
	Delete     string    `yaml:"delete"`
	ACL        string    `yaml:"acl"`
	Data       *caseData `yaml:"data"`
	Stored     *caseData `yaml:"stored"` // the data after the rule has filled in its defaults
	Ephemeral  bool      `yaml:"ephemeral"`
	Sequential bool      `yaml:"sequential"`
	Version    *int32    `yaml:"version"`

	Grant []string `yaml:"grant"` // the ACL for create and acl, each entry as "rwcda scheme:id"
}

// readCases reads a file of test cases. It refuses an unknown key, with its line, and an incomplete case.
func readCases(file string) (*caseFile, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	c := new(caseFile)
	if err := c.parse(text); err != nil {
		return nil, fmt.Errorf("%s: %s", file, parse.OneLine(err))
	}
	if c.EtcdRoot != "" && sdk.ValidatePath(c.EtcdRoot) != nil {
		return nil, fmt.Errorf("%s: etcd_root: %w", file, sdk.ValidatePath(c.EtcdRoot))
	}
	if len(c.Cases) == 0 {
		return nil, fmt.Errorf("%s: the file has no cases", file)
	}
	for i := range c.Cases {
		if _, err := c.Cases[i].op(); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", file, caseTitle(i, &c.Cases[i]), err)
		}
	}
	return c, nil
}

// parse decodes text, which must have at most one YAML document.
func (c *caseFile) parse(text string) error {
	text, err := parse.BoundedYAML(text)
	if err != nil {
		return err
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	decoder.KnownFields(true)
	for {
		switch err := decoder.Decode(c); { // an empty document changes nothing
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}

// rule returns the rule of the cases, without its validator.
func (c *caseFile) rule() (admit.Rule, error) {
	given := cmp.Or(c.Rule, new(caseRule))
	r := admit.Rule{
		Paths: given.Paths, Kinds: given.Kinds, Mode: admit.Mode(given.Mode), Params: given.Params, Reads: admit.Reads(given.Reads), Fuel: given.Fuel,
		Format: given.Format, Defaults: given.Defaults, Ratchet: given.Ratchet, Exclude: given.Exclude,
	}
	r.Memory, r.Super = given.Memory, admit.Super(given.Super)
	if given.Space != "" && (given.Space == "/" || sdk.ValidatePath(given.Space) != nil) {
		return r, fmt.Errorf("space: %q is not the path of a space, such as /shop", given.Space)
	}
	if r.Paths == nil {
		r.Paths = []string{given.Space + "/**"}
	}
	if !given.Settings.IsZero() && given.Settings.ShortTag() != "!!null" {
		settings, err := nodeToJSON(&given.Settings)
		if err != nil {
			return r, fmt.Errorf("settings: %s", parse.OneLine(err))
		}
		r.Settings = settings
	}
	return r, nil
}

// op returns the write of a test case.
func (w *testCase) op() (*sdk.Op, error) {
	if _, err := parse.OneOf("admit", "warn", "deny", "fail")(w.Expect); err != nil {
		return nil, fmt.Errorf("expect: %w", err)
	}
	if w.Expect != "admit" && w.Expect != "warn" && slices.ContainsFunc(w.parts(), func(o caseOp) bool { return o.Stored != nil }) {
		return nil, errors.New("stored: a refused write stores nothing")
	}
	if len(w.Multi) == 0 {
		return w.caseOp.op()
	}
	if !reflect.DeepEqual(w.caseOp, caseOp{}) {
		return nil, errors.New("a case has one operation or a multi, and not both")
	}
	multi := &sdk.Op{Kind: sdk.OpMulti}
	for i := range w.Multi {
		op, err := w.Multi[i].op()
		if err != nil {
			return nil, err
		}
		multi.Ops = append(multi.Ops, *op)
	}
	return multi, nil
}

// parts returns the operations of a test case.
func (w *testCase) parts() []caseOp {
	if len(w.Multi) == 0 {
		return []caseOp{w.caseOp}
	}
	return w.Multi
}

func (o *caseOp) op() (*sdk.Op, error) {
	op := &sdk.Op{Version: sdk.AnyVersion}
	paths := 0
	for kind, path := range map[sdk.OpKind]string{sdk.OpCreate: o.Create, sdk.OpSetData: o.Set, sdk.OpDelete: o.Delete, sdk.OpSetACL: o.ACL} {
		if path != "" {
			op.Kind, op.Path = kind, path
			paths++
		}
	}
	if paths != 1 {
		return nil, errors.New("an operation needs exactly one of create, set, delete and acl")
	}
	if o.Data != nil {
		op.Data = []byte(*o.Data)
	}
	if o.Version != nil {
		op.Version = *o.Version
	}
	var err error
	if op.ACL, err = parseGrants(o.Grant); err != nil {
		return nil, err
	}
	if o.Ephemeral {
		op.Mode |= sdk.ModeEphemeral
	}
	if o.Sequential {
		op.Mode |= sdk.ModePersistentSequential
	}
	return op, nil
}

// parseGrants parses the entries of an ACL.
func parseGrants(entries []string) (acl []sdk.ACL, err error) {
	for _, text := range entries {
		letters, identity, ok := strings.Cut(text, " ")
		scheme, id, named := strings.Cut(identity, ":")
		if !ok || !named || strings.Trim(letters, acltext.PermLetters) != "" {
			return nil, fmt.Errorf("grant: %q does not have the form PERMISSIONS SCHEME:ID, with permissions from %s", text, acltext.PermLetters)
		}
		entry := sdk.ACL{Identity: sdk.Identity{Scheme: scheme, ID: id}}
		for i, letter := range acltext.PermLetters {
			if strings.ContainsRune(letters, letter) {
				entry.Perms |= 1 << i
			}
		}
		acl = append(acl, entry)
	}
	return acl, nil
}

// identities returns the identities of the client that makes the write.
func (w *testCase) identities() (list []sdk.Identity) {
	for _, text := range w.As {
		scheme, id, _ := strings.Cut(text, ":")
		list = append(list, sdk.Identity{Scheme: scheme, ID: id})
	}
	return list
}
