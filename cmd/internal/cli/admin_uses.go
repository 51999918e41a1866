package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/grove-coordination/grove/sdk/usage"
)

// Uses returns what the login and its spaces have of their limits.
func (a *AdminClient) Uses(ctx context.Context) (uses []usage.Use, err error) {
	var resp *http.Response
	err = a.Await(ctx, func(address string) (err error) {
		resp, err = a.GetWithLogin(ctx, address, "/uses")
		return err
	})
	if err != nil {
		return nil, err
	}
	err = decodePage(resp, &uses)
	switch resp.StatusCode {
	case http.StatusNotFound:
		err = errors.New("the server runs release 0.5.0 or an earlier one, which does not list uses")
	case http.StatusUnauthorized:
		err = errors.New("the list of uses needs a valid login: give --user or --token")
	}
	return uses, err
}
