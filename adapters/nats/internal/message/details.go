package message

import (
	"encoding/base64"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
)

// The headers that the message of a change has with [Format.Details].
const (
	headerWriter       = "Grove-Writer"         // a state
	headerUsers        = "Grove-Writer-Users"   // separated by commas, each escaped like a path and with %2C for a comma
	headerAddress      = "Grove-Writer-Address" // escaped like a path
	headerPrevious     = "Grove-Previous"       // a state; only for the kinds changed and deleted
	headerPreviousData = "Grove-Previous-Data"  // in base64; only for the body raw, and if the data is not empty
)

// The states of a writer and of previous data.
const (
	stateKnown    = "known"
	stateNull     = "null"      // the node had null data
	stateUnknown  = "unknown"   // the change log lacks the value
	stateWithheld = "withheld"  // not every client may read the node
	stateTooLarge = "too-large" // the message has no room for all of it
)

const (
	maxPreviousHeader = 32 << 10 // bytes of previous data in a header, before base64
	maxWriter         = 4 << 10  // bytes of the escaped users and address
)

// details says who made a change, and which data it replaced. The zero value adds nothing to a message.
type details struct {
	Writer   *writer   `json:"writer,omitempty"`
	Previous *previous `json:"previous,omitempty"`
}

// writer is the object "writer" of a JSON body.
type writer struct {
	State   string   `json:"state"`
	Users   []string `json:"users,omitempty"`
	Address string   `json:"address,omitempty"`
}

// previous is the object "previous" of a JSON body.
type previous struct {
	State  string  `json:"state"`
	Text   *string `json:"data,omitempty"` // the data, if it is UTF-8
	Base64 []byte  `json:"data_base64,omitempty"`

	data []byte
}

// changeWithDetails returns the message for a change, with as many details as fit. It leaves out the previous data
// first, and then the writer. A detail is whole or missing, never truncated.
func (f Format) changeWithDetails(txn *sdk.Transaction, index int) *Message {
	c := &txn.Changes[index]
	d := details{Writer: f.writerOf(txn, c), Previous: f.previousOf(c)}
	if d.Previous != nil && len(d.Previous.data) > 0 {
		if msg := f.change(txn, index, d); f.accepts(msg) && !msg.Truncated {
			return msg
		}
		d.Previous = &previous{State: stateTooLarge}
	}
	if msg := f.change(txn, index, d); d.Writer.State != stateKnown || f.accepts(msg) {
		return msg
	}
	d.Writer = &writer{State: stateTooLarge}
	return f.change(txn, index, d)
}

// accepts reports whether a stream takes the message.
func (f Format) accepts(msg *Message) bool {
	_, fits := f.Fits(msg)
	return fits
}

// writerOf returns the writer of a change. As with the history of a node, only those who may read the node learn it.
func (f Format) writerOf(txn *sdk.Transaction, c *sdk.Change) *writer {
	switch {
	case !f.Visibility.Shows(!c.Private):
		return &writer{State: stateWithheld}
	case txn.Writer == nil:
		return &writer{State: stateUnknown}
	}
	w := &writer{State: stateKnown, Users: txn.Writer.Users, Address: txn.Writer.Address}
	if len(w.userList())+len(w.Address) > maxWriter {
		return &writer{State: stateTooLarge}
	}
	return w
}

// previousOf returns the previous data of a changed or deleted node, and nil for other changes.
func (f Format) previousOf(c *sdk.Change) *previous {
	switch {
	case c.Kind != sdk.Changed && c.Kind != sdk.Deleted:
		return nil
	case !f.Visibility.Shows(!c.Private):
		return &previous{State: stateWithheld}
	case c.Previous == nil:
		return &previous{State: stateUnknown}
	case c.Previous.Data == nil:
		return &previous{State: stateNull}
	}
	p := &previous{State: stateKnown, data: c.Previous.Data}
	switch inHeader := f.Body != bodyJSON && f.Body != bodyCloud; {
	case len(p.data) > f.MaxPayload, inHeader && len(p.data) > maxPreviousHeader:
		return &previous{State: stateTooLarge}
	case f.Body != bodyJSON:
	case utf8.Valid(p.data):
		p.Text = new(string(p.data))
	default:
		p.Base64 = p.data
	}
	return p
}

// userList returns the users as one text, for a header or a CloudEvent.
func (w *writer) userList() string {
	var list []byte
	for i, user := range w.Users {
		if i > 0 {
			list = append(list, ',')
		}
		list = appendEscaped(list, user, func(c byte) bool { return plainInHeader(c) && c != ',' })
	}
	return string(list)
}

// setHeaders sets the headers for the details. Formats other than raw have their own place for the previous data.
func (d details) setHeaders(msg *Message, body string) {
	if d.Writer != nil {
		msg.set(headerWriter, d.Writer.State)
		setUnlessEmpty(msg, headerUsers, d.Writer.userList())
		setUnlessEmpty(msg, headerAddress, string(appendEscaped(nil, d.Writer.Address, plainInHeader)))
	}
	if d.Previous != nil {
		msg.set(headerPrevious, d.Previous.State)
		if body == BodyRaw {
			setUnlessEmpty(msg, headerPreviousData, base64.StdEncoding.EncodeToString(d.Previous.data))
		}
	}
}

func setUnlessEmpty(msg *Message, name, value string) {
	if value != "" {
		msg.set(name, value)
	}
}

// cloudDetails holds the details as extensions of a CloudEvent, whose values cannot be lists or objects.
type cloudDetails struct {
	Writer       string `json:"grovewriter,omitempty"`
	Users        string `json:"groveusers,omitempty"` // as in headerUsers
	Address      string `json:"groveaddress,omitempty"`
	Previous     string `json:"groveprevious,omitempty"`
	PreviousData string `json:"grovepreviousdata,omitempty"` // in base64
}

// extensions returns the details for a CloudEvent.
func (d details) extensions() (c cloudDetails) {
	if d.Writer != nil {
		c.Writer, c.Users, c.Address = d.Writer.State, d.Writer.userList(), d.Writer.Address
	}
	if d.Previous != nil {
		c.Previous, c.PreviousData = d.Previous.State, base64.StdEncoding.EncodeToString(d.Previous.data)
	}
	return c
}
