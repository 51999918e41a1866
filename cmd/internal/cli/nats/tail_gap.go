package nats

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
)

// snapshotHint tells the reader how to learn what the missing changes have done.
const snapshotHint = "a snapshot has the current nodes: see 'grove manual mirror'"

// gapBeside returns the subject of the gaps that a filter does not match, or "". It takes the tokens before the first
// kind or wildcard for the prefix.
func gapBeside(filter string) string {
	tokens := strings.Split(filter, ".")
	kind := slices.IndexFunc(tokens, func(token string) bool {
		return slices.Contains([]string{"*", "created", "changed", "deleted", "acl"}, token)
	})
	if kind < 1 || kind == len(tokens)-1 && tokens[kind] == "*" {
		return ""
	}
	return strings.Join(tokens[:kind], ".") + ".gap"
}

// listenForGaps prints a warning for each gap that a plain subscription to the filter does not get.
func (t *tail) listenForGaps(conn *nats.Conn, filter string) error {
	subject := gapBeside(filter)
	if subject == "" {
		return nil
	}
	others := conn.ErrorHandler()
	conn.SetErrorHandler(func(conn *nats.Conn, s *nats.Subscription, err error) {
		if !isRefusalOf(subject, err) {
			others(conn, s, err)
		}
	})
	_, err := conn.Subscribe(subject, func(msg *nats.Msg) { t.printGap(msg.Header) })
	return err
}

// isRefusalOf reports whether an error says that the user may not subscribe to the subject.
func isRefusalOf(subject string, err error) bool {
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), strconv.Quote(subject))
}

// printGap prints the warning for the message of a gap.
func (t *tail) printGap(header nats.Header) {
	from, to := header.Get("Grove-Gap-From"), header.Get("Grove-Gap-To")
	gap := fmt.Sprintf("the changes after zxid %s through %s are missing", spellZxid(from), spellZxid(to))
	if from == to {
		gap = fmt.Sprintf("after zxid %s, you may read other nodes than before", spellZxid(to))
	}
	t.warnOfGap(gap)
}

// warnOfGap prints which changes are missing.
func (t *tail) warnOfGap(what string) {
	_, _ = fmt.Fprintf(t.out.Stderr, "gap: %s; %s\n", what, snapshotHint)
}
