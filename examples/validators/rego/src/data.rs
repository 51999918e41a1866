//! Loads the data files of a directory of policies. As in a bundle of OPA, `lib/data.yaml` defines `data.lib`.

use std::collections::BTreeMap;

use anyhow::{anyhow, ensure, Context, Result};
use regorus::{Engine, Value};

use crate::document;

/// Begins a line before the policies. A JSON object follows, with the `name` of a file and, for a data file, its `text`.
const DATA_MARK: &str = "# grove:data ";

const WORD: &str =
    "a word such as yes or off is a string here, and a boolean in older versions of OPA: write true or false, or quote it";

pub struct Data {
    pub value: Value,
    /// The full names of the top-level keys of each file.
    pub names: Vec<String>,
    /// Name the JSON and YAML files that are not data files, and the words that versions of OPA read differently.
    pub warnings: Vec<String>,
}

impl Data {
    pub fn load(settings: &str) -> Result<Data> {
        let (mut merger, mut names, mut skipped) = (Engine::new(), Vec::new(), Vec::new());
        let mut warnings = Vec::new();
        for line in settings.lines().map_while(|line| line.strip_prefix(DATA_MARK)) {
            let file = Value::from_json_str(line)?;
            let name = file["name"].as_string()?;
            match file["text"].as_string() {
                Ok(text) => names.extend(add_file(&mut merger, name, text, &mut warnings).context(name.to_string())?),
                Err(_) => skipped.push(name.to_string()),
            }
        }
        let others = if skipped.len() > 1 { format!(" and {} more", skipped.len() - 1) } else { String::new() };
        warnings.extend(skipped.first().map(|name| {
            format!(
                "Grove does not load {name}{others}: write data in data.yaml or data.json, and keep other files elsewhere"
            )
        }));
        Ok(Data { value: merger.get_data(), names, warnings })
    }

    /// Says whether the data has a value in the place of a rule, such as `data.main.deny`, or of its package.
    pub fn conflicts_with(&self, rule: &str) -> bool {
        let child = |value: &Value, key: &str| if value.as_object().is_ok() { value[key].clone() } else { value.clone() };
        rule.split('.').skip(1).fold(self.value.clone(), |value, key| child(&value, key)) != Value::Undefined
    }
}

/// Adds a file to the engine's data, and returns the names that the file defines.
fn add_file(engine: &mut Engine, name: &str, text: &str, warnings: &mut Vec<String>) -> Result<Vec<String>> {
    let (value, word) =
        if name.ends_with(".json") { (Value::from_json_str(text)?, None) } else { document::data_file(text)? };
    ensure!(value != Value::Null, "the file has no data");
    warnings.extend(word.map(|line| format!("{name}: line {line}: {WORD}")));
    let directories = || name.rsplit('/').skip(1);
    let path = directories().fold(String::new(), |path, directory| format!(".{directory}{path}"));
    let names = match value.as_object() {
        Ok(fields) => fields.iter().flat_map(|(key, _)| key.as_string()).map(|key| format!("data{path}.{key}")).collect(),
        Err(_) => vec![format!("data{path}")],
    };
    let value = directories().fold(value, |value, directory| BTreeMap::from([(Value::from(directory), value)]).into());
    ensure!(value.as_object().is_ok(), "the data must be an object");
    engine.add_data(value).map_err(|_| anyhow!("another data file has a different value for one of its keys"))?;
    Ok(names)
}
