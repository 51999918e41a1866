// Package logins logs, counts and slows down failed logins, for all frontends of a process.
//
// Delaying only the answer to a wrong password would not slow down a client that opens many connections and waits for
// none. So a [Guard] keeps an allowance of failures for each user and address. When the allowance is used up, every login of
// that pair waits for its turn, whether it is right or wrong, and one that would wait too long is refused. Other users and
// other addresses do not wait.
//
// A client with a wrong configuration must not lock out a correct one of the same user and address, so only a guess uses up
// the allowance. Nobody can guess a token, a ticket, a key or a certificate, and a repeated wrong password is no new guess.
// DIGEST-MD5 hides whether a password comes again. There, clients that return to their sessions have an allowance of their
// own, which a client that never gets in does not use.
//
// The package has no goroutines: a login waits in the goroutine of its own connection, and holds no lock meanwhile.
package logins
