// Package protection finds what protects a subtree besides its ACLs: spaces, quotas, rules and encryption at rest. These
// lie outside the subtree, so a copy of its nodes lacks them.
//
// [OfBackup] and [OfExport] list the guards of the original, and [Lost] says which of them a cluster lacks.
// [RestoreSpaces] adds spaces again. An export in YAML has its guards in comments, which other readers of YAML skip.
//
// [NewReaders] and [Lost] find the new readers of copied data, and [Readers.Refusal] refuses them for every command.
package protection
