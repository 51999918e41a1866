package http

import "github.com/grove-coordination/grove/sdk/access"

// tokens makes, lists and revokes tokens.
type tokens struct{}

func (h tokens) routes() []route {
	return []route{
		{"GET /v1/tokens", "user after limit", plain, h.getTokens},
		{"POST /v1/tokens", "", plain, withBody(h.addToken)},
		{"DELETE /v1/tokens", "id", plain, h.revokeToken},
	}
}

func (h tokens) getTokens(c *call) (any, error) {
	user, err := c.query.optional("user")
	if err != nil {
		return nil, err
	}
	return listing[access.Token]{
		access.ListTokens, "tokens", func(r *access.Reply) []access.Token { return r.Tokens }, func(t *access.Token) string { return t.ID },
	}.page(c, user)
}

// newToken is the body of a request for a token.
type newToken struct {
	User    *string    `json:"user"`
	TTL     *int64     `json:"ttl"`
	Comment string     `json:"comment"`
	Limit   *allowance `json:"limit"`
	Bound   bool       `json:"bound"`
}

// request converts the body. It refuses an empty user and a ttl of 0, for which the host would choose more than was meant.
func (t *newToken) request() (r access.Request, err error) {
	r = access.Request{Do: access.AddToken, Comment: t.Comment, Bound: t.Bound}
	if t.User != nil {
		if r.Name = *t.User; r.Name == "" {
			return r, bad("user is empty; leave it out for a token of the caller")
		}
	}
	if t.TTL != nil {
		if r.TTL = *t.TTL; r.TTL < 1 || r.TTL > access.MaxTTL {
			return r, bad("ttl: %d is not a number of milliseconds from 1 to %d", r.TTL, int64(access.MaxTTL))
		}
	}
	if t.Limit != nil {
		r.Limit = &access.Limit{Rights: t.Limit.Rights}
		r.Limit.Grants, err = t.Limit.parseGrants()
	}
	return r, err
}

// addToken makes a token. Only this answer has it; the cluster gets its hash.
func (h tokens) addToken(c *call, body *newToken) (any, error) {
	request, err := body.request()
	if err != nil {
		return nil, err
	}
	var secret string
	secret, request.TokenHash = access.NewToken()
	reply, err := askAccess(c, request)
	if err != nil {
		return nil, err
	}
	return created{struct {
		Secret string `json:"token"`
		access.Token
	}{secret, reply.Tokens[0]}}, nil
}

func (h tokens) revokeToken(c *call) (any, error) {
	id, err := c.query.required("id")
	if err != nil {
		return nil, err
	}
	if access.IsToken(id) { // the audit log would get it
		return nil, bad("id: this is a token, and its id is %s", access.TokenID(access.HashToken(id)))
	}
	_, err = askAccess(c, access.Request{Do: access.RevokeToken, Name: id})
	return map[string]any{"id": id}, err
}
