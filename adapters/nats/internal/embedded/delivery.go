package embedded

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// checkDelivery returns an error if a request creates a push consumer in the global account that would stay silent,
// because its deliver subject does not enter the login account. It only logs a consumer that may be meant for a client
// without an account.
func (r *LoginAccount) checkDelivery(body []byte) error {
	var request server.CreateConsumerRequest
	_ = json.Unmarshal(body, &request) // JetStream refuses a malformed request
	config, subject := request.Config, request.Config.DeliverSubject
	matches := func(filter string) bool { return server.SubjectMatchesFilter(subject, filter) }
	if !server.IsValidLiteralSubject(subject) || slices.ContainsFunc(r.server.loginAccounts.withJetStream.messages, matches) {
		return nil
	}
	if subscribesTo(r.server.NATS.GlobalAccount(), subject) {
		return nil
	}
	// nats-py and nats.js subscribe only after they have created the consumer.
	forItself := subscribesTo(r.account, subject) ||
		config.Durable == "" && (config.FlowControl || strings.HasPrefix(subject, nats.InboxPrefix))
	if !forItself {
		if log := r.server.log; log.mayWarn(time.Now()) {
			log.log.Warn("only a NATS client without an account can receive this push consumer: an account needs the inbox prefix "+PushPrefix,
				"consumer", fmt.Sprintf("%.100s", cmp.Or(config.Durable, config.Name)), "subject", fmt.Sprintf("%.100s", subject))
		}
		return nil
	}
	return fmt.Errorf("an account cannot receive a watch or a push consumer of %.100s on %.100s: connect with the inbox prefix %s",
		request.Stream, subject, PushPrefix)
}

// subscribesTo reports whether an account has a subscription to a subject whose last token is no wildcard.
func subscribesTo(account *server.Account, subject string) bool {
	return account.Interest(subject) > account.Interest(subject+"-other")
}
