// Package asyncapi writes the AsyncAPI 3 description of the subjects, headers and bodies that Grove uses on NATS.
//
// The description is a template, which the package fills with the prefixes and the body format of a server. It does not
// describe the bucket, and it needs no running server. Package nats calls it for the command "grove nats asyncapi", and has
// the test that compares the description with real messages.
package asyncapi
