package http

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
	"github.com/grove-coordination/grove/sdk/shared/textdiff"
)

// histories reads and restores earlier versions of nodes.
type histories struct{}

func (h histories) routes() []route {
	return []route{
		{"GET /v1/history", "path", plain, onPath(h.getHistory)},
		{"GET /v1/version", "path version number", plain, onPath(h.getVersion)},
		{"GET /v1/diff", "path from to numbers", plain, onPath(h.getDiff)},
		{"POST /v1/diff", "", plain, withBody(h.compareTexts)},
		{"POST /v1/rollback", "", plain, withBody(h.rollBack)},
	}
}

// historyClient lets sdk/history work with the session of a request.
type historyClient struct{ call *call }

// Do implements history.Client. The error of a refused operation has both its code and the failure for the HTTP client.
func (h historyClient) Do(_ context.Context, op sdk.Op) (sdk.Result, error) {
	m, err := h.call.do(op)
	return m.Result, errors.Join(err, m.Code.Err())
}

// Reserve lets sdk/history wait for the memory of a diff.
func (h historyClient) Reserve(ctx context.Context, bytes int) error {
	return h.call.account.Reserve(ctx, bytes)
}

// historyFailure converts an error of sdk/history about a path to what the HTTP client gets.
func historyFailure(err error, path string) error {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}
	if missing, ok := errors.AsType[*history.NoVersionError](err); ok {
		return &failure{http.StatusNotFound, "NoVersion", missing.Error()}
	}
	if twice, ok := errors.AsType[*history.AmbiguousVersionError](err); ok {
		return &failure{http.StatusConflict, "AmbiguousVersion", twice.Error()}
	}
	if hidden, ok := errors.AsType[*history.HiddenReaderError](err); ok {
		return &failure{http.StatusForbidden, "NoAuth", hidden.Error()}
	}
	if readers, ok := errors.AsType[history.NewReadersError](err); ok {
		return &failure{http.StatusConflict, "NewReaders", readers.Error() + "; the option allow_new_readers accepts that"}
	}
	if code, ok := errors.AsType[sdk.Code](err); ok {
		return answered(code, path)
	}
	if errors.Is(err, history.ErrNoHistory) {
		return &failure{http.StatusNotFound, "NoHistory", path + ": " + cmp.Or(errors.Unwrap(err), err).Error()}
	}
	return err
}

// past is one change in the history of a node.
type past struct {
	Number  int      `json:"number"`
	Zxid    int64    `json:"zxid"`
	Time    int64    `json:"time"`
	Kind    string   `json:"kind"`
	Version int32    `json:"version"`
	Who     []string `json:"who"`
	From    string   `json:"from,omitempty"`
	Session string   `json:"session,omitempty"`
	Size    int      `json:"size"`
	Note
}

func pastOf(change history.Change) past {
	p := past{
		Number: change.Number, Zxid: change.Zxid, Time: change.Time, Kind: change.Kind.String(), Version: change.Version,
		Who: append([]string{}, change.Who...), From: change.From, Size: len(change.Data), Note: Note(change.Note),
	}
	if change.Session != 0 {
		p.Session = sessionID(change.Session)
	}
	return p
}

func (h histories) getHistory(c *call, path string) (any, error) {
	changes, err := history.Changes(c.ctx, historyClient{c}, path)
	list := make([]past, len(changes))
	for i, change := range changes {
		list[i] = pastOf(change)
	}
	return struct {
		Path    string `json:"path"`
		Changes []past `json:"changes"`
	}{path, list}, historyFailure(err, path)
}

func (h histories) getVersion(c *call, path string) (any, error) {
	version, err := c.query.version("version")
	if err != nil {
		return nil, err
	}
	if version == sdk.AnyVersion && !c.query.Has("number") {
		return nil, bad("the parameter version is missing: a number such as 3")
	}
	number, err := c.query.number("number", -1, 0, math.MaxInt)
	if err != nil {
		return nil, err
	}
	old, err := history.VersionAt(c.ctx, historyClient{c}, path, version, int(number))
	return struct {
		Path    string `json:"path"`
		Version int32  `json:"version"`
		Zxid    int64  `json:"zxid"`
		Time    int64  `json:"time"`
		shown
	}{path, old.Version, old.Zxid, old.Time, show(old.Data, false)}, historyFailure(err, path)
}

// getDiff compares two versions of the data: text line by line, in the unified format. Of other data it only says whether it
// is equal.
func (h histories) getDiff(c *call, path string) (any, error) {
	var numbers [2]int32
	var err error
	for i, name := range []string{"from", "to"} {
		numbers[i], err = c.query.version(name)
		if err == nil && numbers[i] == sdk.AnyVersion {
			err = bad("the parameter %s is missing: a version such as 3", name)
		}
		if err != nil {
			return nil, err
		}
	}
	byNumbers, err := c.query.flag("numbers")
	if err != nil {
		return nil, err
	}
	var compared history.Comparison
	if byNumbers {
		compared, err = history.CompareAt(c.ctx, historyClient{c}, path, int(numbers[0]), int(numbers[1]))
	} else {
		compared, err = history.Compare(c.ctx, historyClient{c}, path, numbers[0], numbers[1])
	}
	if err != nil {
		return nil, historyFailure(err, path)
	}
	body := struct {
		Path  string  `json:"path"`
		From  int32   `json:"from"`
		To    int32   `json:"to"`
		Equal bool    `json:"equal"`
		Diff  *string `json:"diff,omitempty"` // none if one of the two is no text
	}{Path: path, From: compared.From.Version, To: compared.To.Version, Equal: compared.Equal}
	if compared.Text {
		body.Diff = &compared.Diff
	}
	return body, nil
}

// texts is the body of a request for the diff of data that is not stored yet.
type texts struct {
	Before string `json:"before"`
	After  string `json:"after"`
}

func (h histories) compareTexts(c *call, t *texts) (any, error) {
	if len(t.Before)+len(t.After) > MaxFile {
		return nil, errTooLarge("the two texts have more than 4 MiB; compare them with another program")
	}
	_, err := c.identities() // only a caller who can open a session makes the server work
	if err != nil {
		return nil, err
	}
	before, after := []byte(t.Before), []byte(t.After)
	err = c.account.keep(c.ctx, sdk.ForWork, len(before)+len(after)+textdiff.Cost(before, after))
	if err != nil {
		return nil, err
	}
	return map[string]string{"diff": textdiff.Unified("before", before, "after", after)}, nil
}

// guardedClient writes a node only if its mzxid is unchanged. The mzxid 0 means that the node must be missing.
type guardedClient struct {
	historyClient
	path  string
	mzxid int64
}

// Do implements history.Client.
func (g guardedClient) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	changed := &failure{http.StatusPreconditionFailed, "BadVersion", g.path + ": mzxid does not match; nothing was changed"}
	if op.Path != g.path || !changesState(&op) || op.Kind != sdk.OpSetData && g.mzxid == 0 {
		return g.historyClient.Do(ctx, op)
	} else if op.Kind != sdk.OpSetData {
		return sdk.Result{}, changed
	}
	check := sdk.Op{Kind: sdk.OpCheckZxid, Path: g.path, Zxid: g.mzxid}
	result, err := g.historyClient.Do(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{check, op}})
	if f, ok := errors.AsType[*failure](err); ok {
		return result, f.saying("%s", strings.TrimPrefix(f.message, "ops[1]: "))
	} else if err != nil {
		return result, err
	} else if result.Multi[0].Code != sdk.OK {
		return result, changed
	}
	return sdk.Result{Stat: result.Multi[1].Stat}, result.Multi[1].Code.Err()
}

// restoring is the body of a request that restores the data of an earlier version.
type restoring struct {
	Path   string `json:"path"`
	To     *int32 `json:"to"`
	Number *int64 `json:"number"` // of the change, if several have that version
	Mzxid  *Zxid  `json:"mzxid"`  // that the node must have; 0 if it must be missing

	AllowNewReaders bool `json:"allow_new_readers"`
}

// rolledBack is the answer to a rollback.
type rolledBack struct {
	written
	Open []string `json:"open,omitempty"` // the recreated nodes that every client can change

	Unprotected []string `json:"unprotected,omitempty"` // sentences about protection that has not come back
	Note        string   `json:"note,omitempty"`        // says that the children are left alone
}

// rollBack writes the data of an earlier version as a new one. If another client changes the node at the same time, nothing
// is changed. A deleted node is created again, with its missing parents.
func (h histories) rollBack(c *call, r *restoring) (any, error) {
	if err := validPath(r.Path); err != nil {
		return nil, err
	}
	if r.To == nil {
		r.To = new(sdk.AnyVersion)
	}
	if *r.To == sdk.AnyVersion && r.Number == nil {
		return nil, bad("to is missing: the version to restore, such as 3")
	}
	number := -1
	if r.Number != nil {
		if number = int(*r.Number); number < 0 {
			return nil, bad("number: %d is not the number of a change in /v1/history", number)
		}
	}
	restore := history.RestoreAt
	if r.AllowNewReaders {
		restore = history.RestoreForNewReaders
	}
	var client history.Client = historyClient{c}
	if r.Mzxid != nil {
		client = guardedClient{historyClient{c}, r.Path, int64(*r.Mzxid)}
	}
	restored, err := restore(c.ctx, client, r.Path, *r.To, number)
	if err != nil {
		return nil, historyFailure(err, r.Path)
	}
	node := written{Path: r.Path, Zxid: restored.Stat.Mzxid, Stat: new(statOf(&restored.Stat))}
	return &rolledBack{node, restored.Open, restored.Unprotected, restored.Note}, nil
}
