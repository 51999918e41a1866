//! Reads JSON, and YAML with the booleans, octal numbers and merge keys of YAML 1.1, which Conftest policies expect.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fmt;

use anyhow::{anyhow, Result};
use regorus::Value;
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, IgnoredAny, MapAccess, SeqAccess, VariantAccess, Visitor,
};

pub const INVALID_KEY: &str = "a key is null, a list or a mapping";

/// Returns the values to check, and at least one: each document of a stream, or each item of a list.
pub fn inputs(data: &[u8]) -> Result<Vec<Value>> {
    let value = parse(data)?;
    let items: Vec<_> = value.as_array().map(|items| items.iter().cloned().collect()).unwrap_or_default();
    Ok(if items.is_empty() { vec![value] } else { items })
}

/// Returns the document in a node's data, or a list if it has several. Empty data is null.
pub fn parse(data: &[u8]) -> Result<Value> {
    let text = std::str::from_utf8(data).map_err(|_| anyhow!("the data is not UTF-8"))?.trim_start_matches('\u{feff}');
    if let Ok(value) = Value::from_json_str(text) {
        return Ok(value);
    }
    let documents = Yaml { text, dialect: Dialect::Conftest, first_word: &Cell::new(None) }.documents();
    let mut documents = documents.map_err(|error| anyhow!("the data is neither JSON nor YAML: {error}"))?;
    documents.retain(|document| *document != Value::Null);
    Ok(if documents.len() > 1 { documents.into() } else { documents.pop().unwrap_or(Value::Null) })
}

/// Returns the first document of a YAML text, as OPA reads it in `yaml.unmarshal` and in a data file.
pub fn first_yaml(text: &str) -> Result<Value> {
    Ok(data_file(text)?.0)
}

/// Works like `first_yaml`, and also returns the line of the first unquoted word such as `yes` or `off`.
pub fn data_file(text: &str) -> Result<(Value, Option<usize>)> {
    let (text, first_word) = (text.trim_start_matches('\u{feff}'), &Cell::new(None));
    let documents = Yaml { text, dialect: Dialect::Opa, first_word }.documents().map_err(anyhow::Error::msg)?;
    let line = first_word.get().map(|offset| text[..offset].matches('\n').count() + 1);
    Ok((documents.into_iter().next().unwrap_or(Value::Null), line))
}

#[derive(Clone, Copy, PartialEq)]
enum Dialect {
    /// `yes` and `off` are booleans.
    Conftest,
    /// `yes` and `off` are strings.
    Opa,
}

/// Builds values from the YAML text that it holds.
#[derive(Clone, Copy)]
struct Yaml<'de> {
    text: &'de str,
    dialect: Dialect,
    /// The offset of the first word that the dialects read differently.
    first_word: &'de Cell<Option<usize>>,
}

impl Yaml<'_> {
    fn documents(self) -> Result<Vec<Value>, yaml_serde::Error> {
        yaml_serde::Deserializer::from_str(self.text).map(|document| self.deserialize(document)).collect()
    }
}

impl<'de> DeserializeSeed<'de> for Yaml<'de> {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

macro_rules! scalars {
    ($($method:ident: $type:ty),*) => {
        $(fn $method<E: Error>(self, value: $type) -> Result<Value, E> { Ok(value.into()) })*
    };
}

impl<'de> Visitor<'de> for Yaml<'de> {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str("a YAML value")
    }

    scalars!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_i128: i128, visit_u128: u128, visit_str: &str);

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        value.is_finite().then(|| value.into()).ok_or_else(|| E::custom("a number is not finite"))
    }

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    // The scalar is a slice of the text, so the text before it shows whether it is quoted.
    fn visit_borrowed_str<E: Error>(self, scalar: &'de str) -> Result<Value, E> {
        let before = self.text.get(..(scalar.as_ptr() as usize).wrapping_sub(self.text.as_ptr() as usize));
        if before.is_none_or(|before| before.ends_with(['"', '\'']) || before.ends_with("!!str ")) {
            return Ok(scalar.into());
        }
        let digits = scalar.trim_start_matches(['-', '+']);
        let word = |boolean: bool| {
            self.first_word.set(self.first_word.get().or(before.map(str::len)));
            if self.dialect == Dialect::Conftest {
                Value::from(boolean)
            } else {
                Value::from(scalar)
            }
        };
        Ok(match scalar {
            "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => word(true),
            "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => word(false),
            _ if digits.starts_with(|c: char| c.is_ascii_digit()) => {
                let radix = if digits.starts_with('0') { 8 } else { 10 };
                let plain = scalar.replace('_', "");
                let decimal = || plain.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::from);
                i64::from_str_radix(&plain, radix).ok().map(Value::from).or_else(decimal).unwrap_or_else(|| scalar.into())
            }
            _ => scalar.into(),
        })
    }

    // A custom tag, such as !Ref, is ignored.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<Value, A::Error> {
        tagged.variant::<IgnoredAny>()?.1.newtype_variant_seed(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = sequence.next_element_seed(self)? {
            items.push(item);
        }
        Ok(items.into())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut mapping: A) -> Result<Value, A::Error> {
        let (mut fields, mut merges) = (BTreeMap::new(), Vec::new());
        while let Some((key, value)) = mapping.next_entry_seed(self, self)? {
            match key {
                Value::String(name) if &*name == "<<" => merges.push(value),
                Value::String(_) => drop(fields.insert(key, value)),
                Value::Null | Value::Array(_) | Value::Object(_) if self.dialect == Dialect::Opa => {
                    return Err(A::Error::custom(INVALID_KEY));
                }
                _ => drop(fields.insert(key.to_string().into(), value)),
            }
        }
        if self.dialect == Dialect::Conftest {
            merges.reverse(); // the last merge key takes precedence
        }
        for merged in merges {
            for base in merged.as_array().map_or(vec![&merged], |bases| bases.iter().collect()) {
                for (key, value) in base.as_object().map_err(|_| A::Error::custom("<< needs a mapping"))?.iter() {
                    fields.entry(key.clone()).or_insert_with(|| value.clone());
                }
            }
        }
        Ok(fields.into())
    }
}
