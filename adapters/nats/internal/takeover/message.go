package takeover

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// filtersOf returns the sorted filters that the old libraries give the consumer of some subtrees.
func filtersOf(prefix string, roots []string) []string {
	filters := []string{prefix + ".gap", prefix + ".skipped"}
	if slices.Contains(roots, "/") {
		return slices.Sorted(slices.Values(append(filters, prefix+".*.>")))
	}
	filters = append(filters, message.LongFilter(prefix))
	for _, root := range roots {
		parent, _ := sdk.SplitPath(root)
		node := message.Subject(prefix, "*", root)
		if !covers(roots, parent) && !message.IsLong(prefix, node) { // NATS refuses an overlap
			filters = append(filters, node, node+".>")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(filters)))
}

func covers(roots []string, path string) bool {
	return slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(path, root) })
}

// isGapFor reports whether a message is a gap marker that concerns a consumer.
func (m *stored) isGapFor(name string) bool {
	only := message.GapConsumers(m.header)
	return m.header.Get(message.HeaderKind) == "gap" && (len(only) == 0 || slices.Contains(only, name))
}

// read returns the change in a message, or that it is a gap. It returns neither if the message does not concern a request.
func (m *stored) read(request sdk.SubscriptionRequest) (change sdk.Delivery, gap bool) {
	get := m.header.Get
	word := get(message.HeaderKind)
	path, whole := message.PathOf(m.header)
	at, err := message.PositionOf(m.header)
	switch {
	case word == "gap":
		return change, m.isGapFor(request.Name)
	case err != nil, get(message.HeaderSnapshot) != "": // a snapshot follows a gap
		return change, false
	case word == "skipped", get(message.HeaderPath) != "" && !whole:
		return change, true
	case !whole || !covers(request.Paths, path):
		return change, false
	}
	data, ok := m.nodeData(at.Zxid)
	if !ok || get(message.HeaderTruncated) != "" {
		return change, true
	}
	version, _ := strconv.ParseInt(get("Grove-Version"), 10, 32) // each change has it
	change = sdk.Delivery{
		Change: sdk.Change{Path: path, Data: data, Version: int32(version), Private: get("Grove-Withheld") != ""},
		At:     sdk.Position{Zxid: at.Zxid, Index: at.Index}, Time: m.time.UnixMilli(), Deliveries: m.deliveries,
		Note: message.NoteOf(m.header),
	}
	for kind := sdk.Created; kind <= sdk.ACLChanged; kind++ {
		if kind.String() == word {
			change.Kind = kind
		}
	}
	return change, false
}

// nodeData returns the data of the node, also if nats.body has put it into JSON.
func (m *stored) nodeData(zxid int64) (data []byte, ok bool) {
	isEvent := strings.HasPrefix(m.header.Get("Content-Type"), "application/cloudevents")
	if !isEvent && !bytes.HasPrefix(m.data, fmt.Appendf(nil, `{"zxid":%d,`, zxid)) {
		return m.data, true
	}
	var body struct {
		Text   *string `json:"data"`
		Binary []byte  `json:"data_base64"`
	}
	err := json.Unmarshal(m.data, &body)
	if body.Text != nil {
		return []byte(*body.Text), err == nil
	}
	return body.Binary, err == nil
}
