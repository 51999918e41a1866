//! See main.go.
use grove_guest::{after, fill, params, warn, Refusal, Validator, Write};

#[derive(Default)]
struct Later;

impl Validator for Later {
    fn judge(&self, write: &Write) -> Result<(), Refusal> {
        for (i, op) in write.ops.iter().enumerate() {
            if !op.data().ends_with(b"!") {
                fill(i, [op.data(), b"!"].concat());
            }
            if let Some(node) = params(i) {
                warn(i, node.data());
            }
        }
        if let Some(tree) = after(write) {
            warn(0, tree.get(b"/after").data());
            for name in tree.children(b"/after").unwrap_or_default() {
                warn(0, name);
            }
        }
        Ok(())
    }
}

grove_guest::validator!(Later);
