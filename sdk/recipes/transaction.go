package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Outcome is what becomes of a transaction.
type Outcome string

// The outcomes. Committed and Aborted are final.
const (
	Undecided Outcome = "" // some participant has not voted
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
)

// Transactions lets several programs, each with data of its own, make a change together or not at all: a two-phase commit.
//
// Each participant first makes sure that it can make the change, also after a crash, and saves that. Then it votes. The
// transaction is committed with the last vote if all votes are yes, and aborted with the first no. Each participant makes
// the change or drops it, and calls Done. After a crash or the loss of its session it finds in Follow what it has to do.
//
// The outcome is in one node, which changes from undecided to decided in one write. So all participants learn the same
// outcome, whoever dies and whenever. There is no coordinator that the others wait for: when a participant does not vote,
// any program can call Abort. A participant that has voted yes waits for the outcome, and does not decide by itself.
//
// Every method may be called again after an error, also in another session. A participant can be told of an outcome twice
// when its call of Done has failed, so it remembers which transactions it has applied. Other clients can see the change of
// one participant before that of another.
type Transactions struct {
	Client *client.Client
	Path   string    // the node that has a child for each transaction; made when missing
	ACL    []sdk.ACL // of the transactions; nil: that of the parent
}

// Transaction is the state of a transaction.
type Transaction struct {
	ID           string          `json:"-"`
	Data         json.RawMessage `json:"data,omitempty"` // what it is about
	Participants []string        `json:"participants"`
	Votes        map[string]bool `json:"votes,omitempty"`
	Outcome      Outcome         `json:"outcome,omitempty"`
	Finished     []string        `json:"done,omitempty"` // participants that have called Done
}

// Begin begins a transaction. The data is for the participants, and must have a form in JSON. The program that begins a
// transaction is one of the participants, and calls Done like the others: then it can repeat Begin after an error, and finds
// the transaction that it has begun. If the reply is lost and the transaction may have been finished since, Begin does not
// begin it again, and the error wraps [client.ErrUnknownOutcome].
func (t *Transactions) Begin(ctx context.Context, id string, data any, participants ...string) error {
	if names := slices.Sorted(slices.Values(participants)); len(names) == 0 || len(slices.Compact(names)) < len(participants) {
		return fmt.Errorf("begin %s: a transaction needs participants, and each of them once", id)
	}
	about, err := json.Marshal(data)
	if err != nil {
		return fmt.Errorf("begin %s: %w", id, err)
	}
	begun := Transaction{Data: about, Participants: participants}
	text, err := json.Marshal(begun)
	if err != nil {
		return fmt.Errorf("begin %s: %w", id, err)
	}
	same := func(there Transaction, err error) bool {
		return err == nil && slices.Equal(there.Participants, participants) && string(there.Data) == string(about)
	}
	found := func(f finding) bool { return f.there && same(decodeTransaction(id, f.data)) }
	err = createOnce(ctx, t.Client, sdk.JoinPath(t.Path, id), text, sdk.ModeContainer, t.ACL, found)
	if err == nil || errors.Is(err, sdk.CodeNodeExists) && same(t.Get(ctx, id)) {
		return nil
	}
	return fmt.Errorf("begin: %w", err)
}

// Get asks for the state of a transaction, and with it for the outcome. A transaction is there until all participants are
// done; then the error wraps sdk.CodeNoNode.
func (t *Transactions) Get(ctx context.Context, id string) (Transaction, error) {
	state, _, err := t.read(ctx, id)
	return state, err
}

// Vote tells whether a participant can make the change. Only its first vote counts, and none after the outcome. Vote returns
// the outcome, if there is one now.
func (t *Transactions) Vote(ctx context.Context, id, participant string, yes bool) (Outcome, error) {
	return t.change(ctx, id, func(state *Transaction) (changed bool, err error) {
		if !slices.Contains(state.Participants, participant) {
			return false, fmt.Errorf("%s is no participant", participant)
		}
		if _, voted := state.Votes[participant]; voted || state.Outcome != Undecided {
			return false, nil
		}
		if state.Votes == nil {
			state.Votes = map[string]bool{}
		}
		state.Votes[participant] = yes
		switch {
		case !yes:
			state.Outcome = Aborted
		case len(state.Votes) == len(state.Participants):
			state.Outcome = Committed
		}
		return true, nil
	})
}

// Abort ends a transaction that is undecided, for example because a participant does not vote. It returns the outcome, which
// is Committed if the last vote came before.
func (t *Transactions) Abort(ctx context.Context, id string) (Outcome, error) {
	return t.change(ctx, id, func(state *Transaction) (changed bool, err error) {
		if state.Outcome != Undecided {
			return false, nil
		}
		state.Outcome = Aborted
		return true, nil
	})
}

// Done tells that a participant has made the change, or dropped it, as the outcome says. The last participant removes the
// transaction.
func (t *Transactions) Done(ctx context.Context, id, participant string) error {
	_, err := t.change(ctx, id, func(state *Transaction) (changed bool, err error) {
		switch {
		case !slices.Contains(state.Participants, participant):
			return false, fmt.Errorf("%s is no participant", participant)
		case state.Outcome == Undecided:
			return false, errors.New("it is undecided")
		case slices.Contains(state.Finished, participant):
			return false, nil
		}
		state.Finished = append(state.Finished, participant)
		return true, nil
	})
	if errors.Is(err, sdk.CodeNoNode) {
		return nil // all are done
	}
	return err
}

// Follow yields the transactions that a participant has not finished, sorted by ID, and again whenever one has changed:
// those without its vote wait for it, and those with an outcome wait for Done. It ends with an error: that of ctx, or why
// the session is over.
func (t *Transactions) Follow(ctx context.Context, participant string) iter.Seq2[[]Transaction, error] {
	return func(yield func([]Transaction, error) bool) {
		for nodes, err := range follow(ctx, t.Client, t.Path) {
			var open []Transaction
			for _, n := range nodes {
				_, id := sdk.SplitPath(n.Path)
				state, wrong := decodeTransaction(id, n.Data)
				if wrong == nil && slices.Contains(state.Participants, participant) && !slices.Contains(state.Finished, participant) {
					open = append(open, state)
				}
			}
			if !yield(open, err) {
				return
			}
		}
	}
}

func decodeTransaction(id string, data []byte) (state Transaction, err error) {
	if err := json.Unmarshal(data, &state); err != nil {
		return state, fmt.Errorf("transaction %s: %w", id, err)
	}
	state.ID = id
	return state, nil
}

func (t *Transactions) read(ctx context.Context, id string) (state Transaction, stat sdk.Stat, err error) {
	data, stat, err := t.Client.Get(ctx, sdk.JoinPath(t.Path, id))
	if err != nil {
		return state, stat, err
	}
	state, err = decodeTransaction(id, data)
	return state, stat, err
}

// change reads a transaction, changes it and writes it, until no other program has changed it in between. When the reply to
// a write is lost, the next reading tells whether there is still something to change.
func (t *Transactions) change(ctx context.Context, id string, alter func(*Transaction) (changed bool, err error)) (Outcome, error) {
	path := sdk.JoinPath(t.Path, id)
	var lost error  // of the latest unanswered write
	var begun int64 // the zxid that created the transaction
	for {
		state, stat, err := t.read(ctx, id)
		if err == nil && begun != 0 && stat.Czxid != begun {
			err = fmt.Errorf("transaction %s is finished, and another has its ID: %w", id, sdk.CodeNoNode)
		}
		if err != nil {
			return Undecided, unresolved(lost, err)
		}
		begun = stat.Czxid
		known := state.Outcome
		changed, err := alter(&state)
		if err != nil {
			return state.Outcome, fmt.Errorf("transaction %s: %w", id, err)
		}
		if !changed {
			return state.Outcome, nil
		}
		if len(state.Finished) == len(state.Participants) {
			err = t.Client.Delete(ctx, path, stat.Version)
		} else {
			var text []byte
			if text, err = json.Marshal(state); err == nil {
				_, err = t.Client.Set(ctx, path, text, stat.Version)
			}
		}
		switch {
		case err == nil:
			return state.Outcome, nil
		case unanswered(err):
			lost = err
		case !errors.Is(err, sdk.CodeBadVersion):
			return known, unresolved(lost, err)
		}
	}
}
