package http

// answerFunc answers a request. It returns the body of the answer, which is sent as JSON, or nil if it has sent one.
type answerFunc func(*call) (any, error)

// route is one method of an address. openapi.json describes all.
type route struct {
	address    string // the method and the path, as in "GET /v1/node"
	parameters string // the names that the query may have, separated by blanks; "*" leaves the query unread
	class      class
	answer     answerFunc
}

// class says which requests share places. Renewals and releases also have sessions of their own, so they wait for no other
// kind of request.
type class int

const (
	plain       class = iota
	renewing          // renews a lease
	releasing         // releases a lock, or revokes a lease
	streaming         // sends events until the client leaves
	waiting           // waits for a lock
	snapshotted       // sends a snapshot
	working           // runs a task; one runs at a time, because it can take much memory
)

// onPath makes an answerFunc of a function that needs the parameter path.
func onPath(answer func(c *call, path string) (any, error)) answerFunc {
	return func(c *call) (any, error) {
		if !c.query.Has("path") {
			return nil, bad("the parameter path is missing, as in %s?path=/app", c.r.URL.Path)
		}
		if err := validPath(c.query.Get("path")); err != nil {
			return nil, err
		}
		return answer(c, c.query.Get("path"))
	}
}

// withBody makes an answerFunc of a function that needs a body in JSON.
func withBody[T any](answer func(c *call, body *T) (any, error)) answerFunc {
	return func(c *call) (any, error) {
		body := new(T)
		if err := c.decode(body); err != nil {
			return nil, err
		}
		return answer(c, body)
	}
}
