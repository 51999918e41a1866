//! See main.go.
use grove_guest::{log, Op, Refusal, Validator};

#[derive(Default)]
struct Panics;

impl Validator for Panics {
    fn judge_op(&self, op: &Op) -> Result<(), Refusal> {
        log(op.path.0);
        if op.data()[3] != b':' {
            return Err("needs a colon".into());
        }
        Ok(())
    }
}

grove_guest::validator!(Panics);
