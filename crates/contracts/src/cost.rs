//! Limits the work that a schema can cause for each message. The library resolves the references and finds the
//! subschemas, so a property that is named like a keyword, or an example that looks like a schema, is only data.

use std::collections::BTreeMap;
use std::ptr;

use jsonschema::{Draft, ReferencingError, Registry, Uri, uri};
use serde_json::Value;

use crate::InvalidSchema;

/// Maximum number of nested schemas, including references.
const MAX_CHECKS: u64 = 1_000;
/// The URI of a schema without an `$id`, as in the library.
const ROOT: &str = "json-schema:///";

/// Rejects a schema that could make validation slow: one with two references to itself would take twice as long for each
/// level of nesting in a message.
pub fn check_cost(schema: &Value) -> Result<(), InvalidSchema> {
    let count = || {
        let draft = Draft::default().detect(schema);
        if let (Draft::Unknown, Some(name)) = (draft, schema["$schema"].as_str()) {
            return Err(unknown_draft(name));
        }
        let registry = Registry::new().draft(draft).add(ROOT, schema).and_then(jsonschema::RegistryBuilder::prepare);
        let registry = registry.map_err(unresolved)?;
        let root = uri::from_str(ROOT).map_err(unresolved)?;
        Counter { registry: &registry, sizes: BTreeMap::new() }.enter(schema, &root, draft, 0)
    };
    count().map(drop).map_err(InvalidSchema)
}

struct Counter<'r> {
    registry: &'r Registry<'r>,
    /// The size of each target of a reference, by its address. `None` while it is being counted.
    sizes: BTreeMap<*const Value, Option<u64>>,
}

impl Counter<'_> {
    /// Like [`size_of`](Self::size_of), for a subschema that may have its own `$id` or `$schema`.
    fn enter(&mut self, schema: &Value, base: &Uri<String>, draft: Draft, depth: u64) -> Result<u64, String> {
        let draft = draft.detect(schema);
        let resolver = self.registry.resolver(base.clone()).in_subresource(draft.create_resource_ref(schema));
        let base = resolver.map_err(unresolved)?.base_uri();
        self.size_of(schema, &base, draft, depth)
    }

    /// The number of schemas that apply to one value of a message, including references.
    fn size_of(&mut self, schema: &Value, base: &Uri<String>, draft: Draft, depth: u64) -> Result<u64, String> {
        // Each level is a check, and a long chain of references would exhaust the stack before it is counted.
        within_limit(depth)?;
        if let Some(keyword) = ["$dynamicRef", "$recursiveRef"].into_iter().find(|it| schema.get(it).is_some()) {
            return Err(format!("{keyword} is not supported. Use $ref instead"));
        }
        let mut size = 1;
        if let Some(reference) = schema.get("$ref").and_then(Value::as_str) {
            size += self.size_of_target(reference, base, depth + 1)?;
        }
        for subschema in applied_subschemas(schema) {
            size = within_limit(size + self.enter(subschema, base, draft, depth + 1)?)?;
        }
        within_limit(size)
    }

    fn size_of_target(&mut self, reference: &str, base: &Uri<String>, depth: u64) -> Result<u64, String> {
        let found = self.registry.resolver(base.clone()).lookup(reference);
        let (target, resolver, draft) = found.map_err(|_| not_within(reference))?.into_inner();
        if let Some(known) = self.sizes.get(&ptr::from_ref(target)) {
            return known.ok_or_else(|| format!("{reference} refers to itself"));
        }
        self.sizes.insert(target, None);
        let size = self.size_of(target, &resolver.base_uri(), draft, depth)?;
        self.sizes.insert(target, Some(size));
        Ok(size)
    }
}

/// The subschemas that take effect without a reference. Together, these two drafts have the keywords of all drafts.
fn applied_subschemas(schema: &Value) -> Vec<&Value> {
    let all = [Draft::Draft201909, Draft::Draft202012].into_iter().flat_map(|it| it.subresource_locations(schema));
    let is_definition = |path: &str| path.starts_with("/$defs/") || path.starts_with("/definitions/");
    let applied = all.filter(|(it, path)| it.is_object() && !is_definition(path));
    applied.map(|(it, path)| (path, it)).collect::<BTreeMap<_, _>>().into_values().collect()
}

fn within_limit(checks: u64) -> Result<u64, String> {
    let too_large = || format!("it requires more than {MAX_CHECKS} checks for each message");
    (checks <= MAX_CHECKS).then_some(checks).ok_or_else(too_large)
}

fn unresolved(error: ReferencingError) -> String {
    match error {
        ReferencingError::UnknownSpecification { specification } => unknown_draft(&specification),
        ReferencingError::Unretrievable { uri, .. } => not_within(uri.trim_prefix(ROOT)),
        other => other.to_string(),
    }
}

fn not_within(reference: &str) -> String {
    format!("{reference} is not a reference within the schema such as #/$defs/order")
}

fn unknown_draft(name: &str) -> String {
    format!(
        "$schema names {name}, which is not supported. The drafts 4, 6, 7, 2019-09 and 2020-12 work, for example \
         http://json-schema.org/draft-07/schema# and https://json-schema.org/draft/2020-12/schema, which is the default"
    )
}
