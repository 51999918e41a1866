use alloc::vec::Vec;

/// What a module says about itself. A rule gives the module what it declares, and the server refuses a rule that gives it
/// less. It is the second argument of [`crate::validator!`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Declaration<'a> {
    /// The name of the module.
    pub name: &'a str,
    /// Its version, such as `env!("CARGO_PKG_VERSION")`.
    pub version: &'a str,
    /// One line that says what it checks.
    pub description: &'a str,
    /// What it needs besides the write: "none", "old" (the nodes that the write changes) or "tree" (any node).
    pub reads: &'a str,
    /// The writes that it checks: "create", "set", "delete" and "acl". Without kinds, the rule chooses them.
    pub kinds: &'a [&'a str],
    /// A JSON Schema for the rule's settings, or "". They must be JSON, unless the schema has the type string.
    pub settings_schema: &'a str,
}

impl Declaration<'_> {
    /// Returns the declaration as the server reads it.
    pub fn to_bytes(&self) -> Vec<u8> {
        let kinds = self.kinds.join(",");
        let fields = [self.name, self.version, self.description, self.reads, &kinds, self.settings_schema];
        let size = 4 + fields.iter().map(|field| 4 + field.len()).sum::<usize>();
        let mut record = Vec::with_capacity(size);
        record.extend_from_slice(&(size as u32).to_le_bytes());
        for field in fields {
            record.extend_from_slice(&(field.len() as u32).to_le_bytes());
            record.extend_from_slice(field.as_bytes());
        }
        record
    }
}
