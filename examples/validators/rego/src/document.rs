//! Reads JSON, and YAML with the booleans, octal numbers and merge keys of YAML 1.1, which Conftest policies expect.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{anyhow, Result};
use regorus::Value;
use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, IgnoredAny, MapAccess, SeqAccess, VariantAccess, Visitor,
};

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
    let documents: Result<Vec<_>, _> =
        yaml_serde::Deserializer::from_str(text).map(|doc| Yaml(text).deserialize(doc)).collect();
    let mut documents = documents.map_err(|error| anyhow!("the data is neither JSON nor YAML: {error}"))?;
    documents.retain(|document| *document != Value::Null);
    Ok(if documents.len() > 1 { documents.into() } else { documents.pop().unwrap_or(Value::Null) })
}

/// Builds values from the YAML text that it holds.
#[derive(Clone, Copy)]
struct Yaml<'de>(&'de str);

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
        let before = self.0.get(..(scalar.as_ptr() as usize).wrapping_sub(self.0.as_ptr() as usize));
        if before.is_none_or(|before| before.ends_with(['"', '\'']) || before.ends_with("!!str ")) {
            return Ok(scalar.into());
        }
        let digits = scalar.trim_start_matches(['-', '+']);
        Ok(match scalar {
            "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => true.into(),
            "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => false.into(),
            _ if digits.starts_with(|c: char| c.is_ascii_digit()) => {
                let radix = if digits.starts_with('0') { 8 } else { 10 };
                i64::from_str_radix(&scalar.replace('_', ""), radix).map_or_else(|_| scalar.into(), Value::from)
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
        let mut fields = BTreeMap::new();
        while let Some((key, value)) = mapping.next_entry_seed(self, self)? {
            fields.insert(if matches!(key, Value::String(_)) { key } else { key.to_string().into() }, value);
        }
        if let Some(merged) = fields.remove(&Value::from("<<")) {
            for base in merged.as_array().map_or(vec![&merged], |bases| bases.iter().collect()) {
                for (key, value) in base.as_object().map_err(|_| A::Error::custom("<< needs a mapping"))?.iter() {
                    fields.entry(key.clone()).or_insert_with(|| value.clone());
                }
            }
        }
        Ok(fields.into())
    }
}
