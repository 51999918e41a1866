package http

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// mostWarnedWrites is the number of a request's writes whose warnings its answer has.
const mostWarnedWrites = 16

// warnings collects the warnings of rules about the writes of one request.
type warnings struct {
	mu    sync.Mutex      // guards lists; a task may write from several goroutines
	lists [][]sdk.Warning // not copied, because sdk.DoInheriting renumbers their operations later
}

func (w *warnings) add(reply *sdk.Message) {
	if len(reply.Result.Warnings) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lists) < mostWarnedWrites {
		w.lists = append(w.lists, reply.Result.Warnings)
	}
}

// addTo adds the key warnings to an object in JSON, if there are some.
func (w *warnings) addTo(object []byte) []byte {
	if w == nil {
		return object
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.lists) == 0 || !bytes.HasPrefix(object, []byte(`{"`)) {
		return object
	}
	list, _ := json.Marshal(slices.Concat(w.lists...)) // text and numbers cannot fail
	return slices.Concat(object[:len(object)-1], []byte(`,"warnings":`), list, []byte("}"))
}

// takeTexts removes the warnings, and returns them for an answer whose key warnings has texts.
func (w *warnings) takeTexts() (texts []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, each := range slices.Concat(w.lists...) {
		texts = append(texts, "warning of "+each.Validator+": "+each.Path+": "+strings.TrimPrefix(each.Reason, each.Path+": "))
	}
	w.lists = nil
	return texts
}
