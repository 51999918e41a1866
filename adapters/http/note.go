package http

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Note has the fields of an [sdk.Note], as answers show them.
type Note struct {
	Message string     `json:"message,omitempty"`
	Marker  sdk.Marker `json:"marker,omitempty"`
	Reverts int64      `json:"reverts,omitempty"`
	BackTo  int64      `json:"back_to,omitempty"`
}

// noteLevel is the feature level from which a cluster stores messages.
const noteLevel = 9

// withoutMessage lists the requests that take no message although their method is not GET, because nothing records them.
var withoutMessage = []string{"POST /v1/diff", "POST /v1/validators/try", "PUT /v1/lease"}

// takingMessages adds the parameter message to the routes that write.
func takingMessages(routes []route) []route {
	for i, r := range routes {
		if !strings.HasPrefix(r.address, "GET ") && !slices.Contains(withoutMessage, r.address) {
			routes[i].parameters += " message"
		}
	}
	return routes
}

// attachMessage gives the parameter message to all writes of a request, through its contexts.
func (c *call) attachMessage() error {
	message := c.query.Get("message")
	if message == "" {
		return nil
	}
	if err := sdk.ValidateMessage(message); err != nil {
		return bad("%v", err)
	}
	c.ctx = sdk.WithMessage(c.ctx, message)
	c.r = c.r.WithContext(sdk.WithMessage(c.r.Context(), message))
	return nil
}

// lacksMessageLevel reports whether the request has a message that the cluster cannot store yet.
func (c *call) lacksMessageLevel() bool {
	return c.query.Get("message") != "" && c.callers.host.FeatureLevels(c.ctx).Cluster < noteLevel
}

// noteFields returns the fields of a note in JSON, each before a comma. The note may be nil.
func noteFields(note *sdk.Note) string {
	if note == nil || *note == (sdk.Note{}) {
		return ""
	}
	object, _ := json.Marshal(Note(*note)) // texts and numbers always marshal
	return string(object[1:len(object)-1]) + ","
}
