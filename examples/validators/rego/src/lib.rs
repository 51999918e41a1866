//! A validator that checks writes with the Rego policy in its rule's settings.

mod adapt;
mod builtins;
mod data;
mod document;
mod fractions;
mod imports;
mod names;
mod parsers;
mod patterns;
mod policy;
mod request;
mod syntax;

use std::cell::RefCell;

use grove_guest::{Kind, Refusal, Settings, Validator, Write};
use regorus::Value;

use policy::Policy;

/// The host keeps 20 lines a second.
const MAX_WARNINGS: usize = 19;

#[derive(Default)]
struct Rego(Option<RefCell<Policy>>);

impl Validator for Rego {
    fn configure(&mut self, settings: Settings) -> Result<(), Refusal> {
        let text = settings.text().as_str().ok_or("the policy is not UTF-8")?;
        let text = text.trim_start_matches('\u{feff}');
        let policy = Policy::load(text).map_err(|error| policy::one_line(text, error))?;
        for warning in policy.warnings.iter().take(MAX_WARNINGS) {
            grove_guest::log(format!("warning: {warning}"));
        }
        if policy.warnings.len() > MAX_WARNINGS {
            grove_guest::log(format!("warning: {} more lines have warnings", policy.warnings.len() - MAX_WARNINGS));
        }
        self.0 = Some(RefCell::new(policy));
        Ok(())
    }

    fn judge(&self, write: &Write) -> Result<(), Refusal> {
        let mut policy = self.0.as_ref().ok_or("the rule has no policy: pass a Rego file with --settings")?.borrow_mut();
        for (index, op) in write.ops.iter().enumerate() {
            let refuse = |reason| Refusal::new(format!("{}: {reason}", op.path)).of(index);
            let inputs = if op.kind.creates() || op.kind == Kind::SET_DATA {
                document::inputs(op.data()).map_err(|error| refuse(error.to_string()))?
            } else if policy.sees_all_operations && op.kind != Kind::CHECK {
                vec![Value::Null]
            } else {
                continue;
            };
            request::begin(write, index);
            for input in inputs {
                for warning in policy.check(&input).map_err(refuse)? {
                    grove_guest::warn(index, format!("{}: {warning}", op.path));
                }
            }
        }
        Ok(())
    }
}

// The policy decides what it reads and which writes it checks, so its rule says that.
grove_guest::validator!(
    Rego,
    grove_guest::Declaration {
        name: "rego",
        version: env!("CARGO_PKG_VERSION"),
        description: "Runs the Rego policy in the rule's settings.",
        reads: "none",
        kinds: &[],
        settings_schema: r#"{"type": "string", "description": "A policy in Rego."}"#,
    }
);

/// With this export, the server refuses to install a rule without a policy.
#[no_mangle]
extern "C" fn grove_needs_settings() {}
