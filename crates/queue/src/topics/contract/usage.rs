//! How a JSON Schema uses each of its subschemas: whether it is part of a condition, and whether it describes an object
//! that another schema closes with `unevaluatedProperties`. Both pass through `$ref`.
//!
//! All replicas must get the same result in every release, so no library resolves the references here. If a reference
//! can mean several subschemas, because the schema has anchors or nested ids, it counts as a use of each.

use std::collections::BTreeSet;
use std::ptr;

use percent_encoding::percent_decode_str;
use serde_json::Value;

/// How the value of a keyword holds subschemas.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// One schema, or a list of them.
    Schemas,
    /// Schemas by name.
    Named,
}

/// The value to which the subschemas of a keyword are applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// The subschemas apply to the value of their parent.
    InPlace,
    /// The subschemas apply to the value of their parent, but a mismatch does not make it invalid.
    Condition,
    /// The properties or items of the value.
    Nested,
    /// Nothing, unless a reference names them.
    Definition,
}

/// The keywords of all drafts that hold subschemas.
pub(super) fn applicator(keyword: &str) -> Option<(Shape, Role)> {
    Some(match keyword {
        "allOf" | "anyOf" | "oneOf" | "then" | "else" => (Shape::Schemas, Role::InPlace),
        "dependentSchemas" | "dependencies" => (Shape::Named, Role::InPlace),
        "if" | "not" => (Shape::Schemas, Role::Condition),
        "items"
        | "prefixItems"
        | "additionalItems"
        | "unevaluatedItems"
        | "contains"
        | "contentSchema"
        | "additionalProperties"
        | "unevaluatedProperties"
        | "propertyNames" => (Shape::Schemas, Role::Nested),
        "properties" | "patternProperties" => (Shape::Named, Role::Nested),
        "$defs" | "definitions" => (Shape::Named, Role::Definition),
        _ => return None,
    })
}

/// Whether the keyword `additionalProperties` or `unevaluatedProperties` of this schema rejects some values.
pub(super) fn restricts(schema: &Value, keyword: &str) -> bool {
    schema.get(keyword).is_some_and(|rest| match rest {
        Value::Object(keywords) => keywords.keys().any(|it| !super::ANNOTATIONS.contains(&it.as_str())),
        other => *other == false,
    })
}

/// One way in which a subschema is used.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Use {
    is_condition: bool,
    is_closed: bool,
}

/// The uses of the subschemas of one schema.
#[derive(Default)]
pub(super) struct Usage {
    /// Subschemas are identified by their address, which never affects a result.
    uses: BTreeSet<(*const Value, Use)>,
    /// The JSON Pointers in all references that can take effect.
    pub(super) pointers: BTreeSet<String>,
}

impl Usage {
    pub(super) fn of(root: &Value) -> Usage {
        let mut identified = Vec::new();
        subschemas(root).for_each(|(_, it)| find_identified(it, &mut identified));
        let mut usage = Usage::default();
        let mut followed = BTreeSet::new();
        let mut pending = vec![(root, Use::default())];
        while let Some((schema, used)) = pending.pop() {
            if !usage.uses.insert((ptr::from_ref(schema), used)) {
                continue;
            }
            let in_place = Use { is_closed: used.is_closed || restricts(schema, "unevaluatedProperties"), ..used };
            pending.extend(subschemas(schema).filter_map(|(role, it)| match role {
                Role::InPlace => Some((it, in_place)),
                Role::Condition => Some((it, Use { is_condition: true, ..in_place })),
                Role::Nested => Some((it, Use { is_closed: false, ..used })),
                Role::Definition => None,
            }));
            let Some(reference) = schema.get("$ref").and_then(Value::as_str) else { continue };
            let fragment = reference.split_once('#').map(|(_, it)| it).filter(|it| it.starts_with('/'));
            if !followed.insert((fragment, in_place)) {
                continue;
            }
            if let Some(pointer) = fragment.map(|it| percent_decode_str(it).decode_utf8_lossy()) {
                let targets = identified.iter().chain([&root]).filter_map(|base| base.pointer(&pointer));
                pending.extend(targets.map(|it| (it, in_place)));
                usage.pointers.insert(pointer.into_owned());
            } else {
                pending.extend(identified.iter().map(|it| (*it, in_place)));
            }
        }
        usage
    }

    /// Whether the subschema is used under `if` or `not`.
    pub(super) fn is_condition(&self, schema: &Value) -> bool {
        self.uses_of(schema).any(|it| it.is_condition)
    }

    /// Whether `unevaluatedProperties` of an enclosing or referring schema restricts the object of this subschema.
    pub(super) fn is_closed(&self, schema: &Value) -> bool {
        self.uses_of(schema).any(|it| it.is_closed)
    }

    fn uses_of(&self, schema: &Value) -> impl Iterator<Item = Use> {
        let address = ptr::from_ref(schema);
        self.uses.range((address, Use::default())..).map_while(move |(it, used)| (*it == address).then_some(*used))
    }
}

/// The direct subschemas of a schema.
fn subschemas(schema: &Value) -> impl Iterator<Item = (Role, &Value)> {
    let keywords = schema.as_object().into_iter().flatten();
    keywords.filter_map(|(keyword, value)| Some((applicator(keyword)?, value))).flat_map(|((shape, role), value)| {
        let all: Vec<&Value> = match (shape, value) {
            (Shape::Named, Value::Object(named)) => named.values().collect(),
            (_, Value::Array(list)) => list.iter().collect(),
            _ => vec![value],
        };
        all.into_iter().map(move |it| (role, it))
    })
}

/// Collects the subschemas that a reference can name without a pointer.
fn find_identified<'s>(schema: &'s Value, found: &mut Vec<&'s Value>) {
    if ["$id", "id", "$anchor", "$dynamicAnchor"].iter().any(|it| schema.get(it).is_some()) {
        found.push(schema);
    }
    subschemas(schema).for_each(|(_, it)| find_identified(it, found));
}
