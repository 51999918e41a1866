// Package cookie packs what the frontend must remember about a request into the 64 bits that it submits with the request and
// gets back with the reply. So a connection needs no table of pending requests.
//
// The low 32 bits are the xid. The flags [Last], [SASL] and [Keeper] follow. The other 29 bits are the arrival time, in
// microseconds on the connection's clock. They wrap around after 9 minutes, which only affects the latency reported for a
// slower request.
//
// The reader of a connection makes cookies. Its writer and package stats read them. The host never looks inside.
package cookie
