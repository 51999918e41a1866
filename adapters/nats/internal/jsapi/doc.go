// Package jsapi holds what the adapter's users of the JetStream API share: timeouts, retry delays, the meaning of some
// errors, the size limit of a message, and [ChangeStream], which is the only way to update a stream.
//
// It opens no connection. Its only state is the locks of the streams that are being changed.
package jsapi
