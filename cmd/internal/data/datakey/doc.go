// Package datakey reads and writes key files, and encrypts with their keys. cmd/grove/manual/encryption.md describes them
// for operators.
//
// A key is 32 random bytes. Nothing uses it directly: HKDF-SHA256 derives its ID, a key for records, a key for streams and
// the secrets of [Keyring.Secret] from it. The formats are Tink's:
//
//	record  key ID, 4 bytes; XChaCha20-Poly1305. Its random nonce has 192 bits, so a key can encrypt any number of them.
//	stream  key ID, 4 bytes; AES256-GCM-HKDF streaming, in segments of 64 KiB. Each stream has a key of its own.
//
// The format of a key file is in file.go. No error of this package shows a key or a line of such a file.
package datakey
