//! Greet is a validator that accepts only data that begins with a given word. README.md explains how to use it.

use grove_guest::{Declaration, Kind, Op, Refusal, Settings, Validator};

/// The settings.
pub struct Greet {
    /// The beginning that data must have. The settings replace it.
    word: Vec<u8>,
}

grove_guest::validator!(
    Greet,
    Declaration {
        name: "greet",
        version: env!("CARGO_PKG_VERSION"),
        description: "Accepts only data that begins with a given word.",
        reads: "none", // with old, it sees the nodes that a write changes; with tree, all nodes
        kinds: &["create", "set"],
        settings_schema: r#"{"type": "string", "description": "Lines such as: word hello"}"#,
    }
);

impl Default for Greet {
    fn default() -> Greet {
        Greet { word: b"hello".to_vec() }
    }
}

impl Validator for Greet {
    /// Reads the settings when the module starts. If it returns an error, the server refuses the rule.
    fn configure(&mut self, settings: Settings) -> Result<(), Refusal> {
        for (key, value) in settings.lines() {
            if key != "word" || value.is_empty() {
                return Err("the settings must have lines such as: word hello".into());
            }
            self.word = value.to_vec();
        }
        Ok(())
    }

    /// Returns an error with the reason to refuse an operation, or Ok to accept it.
    fn judge_op(&self, op: &Op) -> Result<(), Refusal> {
        if (op.kind.creates() || op.kind == Kind::SET_DATA) && !op.data().starts_with(&self.word) {
            let word = String::from_utf8_lossy(&self.word);
            return Err(format!("{}: must begin with {}", op.path, word).into());
        }
        Ok(())
    }
}
