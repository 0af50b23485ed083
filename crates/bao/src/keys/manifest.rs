//! Reads the fields of a Kubernetes Secret as `kubectl` prints it, in YAML or JSON.

use serde_json::Value;
use zeroize::Zeroizing;

/// The name and the text of a field.
pub(super) type Field = (String, Zeroizing<String>);

/// Returns the decoded fields of each Secret in a text, also in a list; `None` if it has no Secret.
pub(super) fn read_fields(text: &str) -> Option<Vec<Field>> {
    text.contains("Secret").then_some(())?;
    // The parser's error may quote the text.
    let mut objects: Vec<Value> = serde_saphyr::from_multiple(text).ok()?;
    let lists = objects
        .iter_mut()
        .filter_map(|it| it.get_mut("items")?.as_array_mut());
    let items: Vec<Value> = lists.flat_map(std::mem::take).collect();
    objects.extend(items);
    objects.retain(|it| it["kind"] == "Secret");
    let read = |mut secret: Value| {
        let [encoded, plain] = ["data", "stringData"].map(|it| list_texts(secret[it].take()));
        encoded.filter_map(decode).chain(plain)
    };
    (!objects.is_empty()).then(|| objects.into_iter().flat_map(read).collect())
}

fn list_texts(fields: Value) -> impl Iterator<Item = Field> {
    let fields = match fields {
        Value::Object(fields) => Some(fields),
        _ => None,
    };
    fields.into_iter().flatten().filter_map(|it| match it {
        (name, Value::String(text)) => Some((name, Zeroizing::new(text))),
        _ => None,
    })
}

/// Decodes a field of `data`. One with the bytes of a share stays in base64, as a server takes it.
fn decode((name, encoded): Field) -> Option<Field> {
    let bytes = base64_simd::forgiving_decode_to_vec(encoded.as_bytes()).ok()?;
    let bytes = Zeroizing::new(bytes);
    let is_share = matches!(bytes.len(), 32 | 33) && !bytes.is_ascii();
    Some((
        name,
        if is_share {
            encoded
        } else {
            super::text::decode(&bytes)
        },
    ))
}
