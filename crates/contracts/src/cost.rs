//! Limits the work that a schema can cause for each message.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::InvalidSchema;

/// Maximum number of nested schemas, including references.
const MAX_CHECKS: u64 = 1_000;

/// Rejects a schema that could make validation slow: one with two references to itself would take twice as long for each
/// level of nesting in a message.
pub fn check_cost(schema: &Value) -> Result<(), InvalidSchema> {
    size_of(schema, schema, 0, &mut Vec::new(), &mut BTreeMap::new()).map(drop).map_err(InvalidSchema)
}

/// The number of schemas that apply to one value of a message, including references.
fn size_of<'s>(
    root: &'s Value,
    schema: &'s Value,
    depth: u64,
    open: &mut Vec<&'s str>,
    known: &mut BTreeMap<&'s str, u64>,
) -> Result<u64, String> {
    let too_large = || format!("it requires more than {MAX_CHECKS} checks for each message");
    // Each level is a check, and a long chain of references would exhaust the stack before it is counted.
    if depth > MAX_CHECKS {
        return Err(too_large());
    }
    let mut size: u64 = 1;
    let mut add = |more: u64| {
        size = size.saturating_add(more);
        let is_small = size <= MAX_CHECKS;
        is_small.then_some(()).ok_or_else(too_large)
    };
    match schema {
        Value::Array(schemas) => {
            for schema in schemas.iter().filter(|schema| !schema.is_string()) {
                add(size_of(root, schema, depth + 1, open, known)?)?;
            }
        }
        Value::Object(keywords) => {
            for (keyword, value) in keywords {
                match (keyword.as_str(), value) {
                    ("$defs" | "definitions", _) => {}
                    ("$dynamicRef" | "$recursiveRef", _) => {
                        return Err(format!("{keyword} is not supported. Use $ref instead"));
                    }
                    ("$ref", Value::String(name)) => {
                        let name = name.as_str();
                        let target = name.strip_prefix('#').and_then(|it| root.pointer(it));
                        let target = target.ok_or_else(|| {
                            format!("{name} is not a reference within the schema such as #/$defs/order")
                        })?;
                        if open.contains(&name) || name == "#" {
                            return Err(format!("{name} refers to itself"));
                        }
                        if !known.contains_key(name) {
                            open.push(name);
                            let size = size_of(root, target, depth + 1, open, known)?;
                            open.pop();
                            known.insert(name, size);
                        }
                        add(known.get(name).copied().unwrap_or_default())?;
                    }
                    (_, Value::Object(_) | Value::Array(_)) => {
                        add(size_of(root, value, depth + 1, open, known)?)?;
                    }
                    _ => {}
                }
            }
        }
        _ => {}
    }
    Ok(size)
}
