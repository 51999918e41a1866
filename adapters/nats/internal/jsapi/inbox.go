package jsapi

// LoginInboxes starts the subjects of the global account that lead to the inboxes of a login account on the shared stream.
// The name of that account follows, and then the inbox. No client may use or hear them.
const LoginInboxes = "_GROVE_INBOX.login."

// PushPrefix starts the subjects on which push consumers reach all login accounts.
const PushPrefix = "_GROVE_PUSH"

// StreamAccountPrefix starts the name of the NATS account that has an account stream. The stream's ID follows. The adapter's
// connections to that account have the same name.
const StreamAccountPrefix = "grove-home-"
