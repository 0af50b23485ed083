//! The `targetPath` of a `HelmRelease`, which has the syntax of `helm --set`.

use serde_json::{Value, json};

/// The highest index of a list that `helm` accepts.
const LAST_INDEX: usize = 65536;

/// Sets a value as Flux does; `None` if Flux would refuse the path or the text.
pub(super) fn set_at_path(
    values: &mut Value,
    path: &str,
    text: &str,
    is_literal: bool,
) -> Option<()> {
    if is_literal {
        *find_place(values, path)? = text.into();
        return Some(());
    }
    let quotes = ['"', '\''];
    let is_quoted = quotes
        .iter()
        .any(|it| text.starts_with(*it) && text.ends_with(*it));
    let text = if is_quoted {
        text.trim_matches(quotes)
    } else {
        text
    };
    let convert = |text: &str| {
        let text = unescape(text);
        if is_quoted {
            text.into()
        } else {
            infer_type(text)
        }
    };
    if let Some(list) = text.strip_prefix('{') {
        let items = split_unescaped(list.strip_suffix('}')?, ',');
        *find_place(values, path)? = items.map(convert).collect();
        return Some(());
    }
    let mut parts = split_unescaped(text, ',');
    *find_place(values, path)? = convert(parts.next()?);
    // A comma starts another assignment.
    for part in parts.filter(|it| !it.is_empty()) {
        let (path, text) = part.split_once('=')?;
        *find_place(values, path)? = convert(text);
    }
    Some(())
}

/// Returns the value at a path such as `a.b\.c[1].d`, and creates what leads to it.
fn find_place<'a>(mut place: &'a mut Value, path: &str) -> Option<&'a mut Value> {
    for segment in split_unescaped(path, '.') {
        let mut parts = split_unescaped(segment, '[');
        if place.is_null() {
            *place = json!({});
        }
        place = place
            .as_object_mut()?
            .entry(unescape(parts.next()?))
            .or_insert(Value::Null);
        for index in parts {
            let index = index.strip_suffix(']')?.parse().ok();
            let index: usize = index.filter(|it| *it <= LAST_INDEX)?;
            if place.is_null() {
                *place = json!([]);
            }
            let items = place.as_array_mut()?;
            items.resize(items.len().max(index + 1), Value::Null);
            place = &mut items[index];
        }
    }
    Some(place)
}

fn split_unescaped(text: &str, separator: char) -> impl Iterator<Item = &str> {
    let mut is_escaped = false;
    text.split(move |it| {
        let splits = it == separator && !is_escaped;
        is_escaped = it == '\\' && !is_escaped;
        splits
    })
}

fn unescape(text: &str) -> String {
    split_unescaped(text, '\\').collect()
}

fn infer_type(text: String) -> Value {
    match (text.to_ascii_lowercase().as_str(), text.parse::<i64>()) {
        ("true", _) => true.into(),
        ("false", _) => false.into(),
        ("null", _) => Value::Null,
        (_, Ok(number)) if text == "0" || !text.starts_with('0') => number.into(),
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(path: &str, text: &str, is_literal: bool) -> Option<Value> {
        let mut values = json!({});
        set_at_path(&mut values, path, text, is_literal).map(|()| values)
    }

    #[test]
    fn value_at_a_target_path_has_the_syntax_of_helm_set() {
        for (text, expected) in [
            ("3", json!(3)),
            ("'3'", json!("3")),
            ("007", json!("007")),
            ("2.6", json!("2.6")),
            ("True", json!(true)),
            ("{x,1}", json!(["x", 1])),
            (r"x\,y\\z", json!(r"x,y\z")),
            ("no: yaml: [\n", json!("no: yaml: [\n")),
        ] {
            assert_eq!(
                set("a", text, false),
                Some(json!({"a": expected})),
                "{text}"
            );
        }
        assert_eq!(set("a", "1,b=2", false), Some(json!({"a": 1, "b": 2})));
        assert_eq!(set("a", "x,y", false), None);
        assert_eq!(set("a", "{x,y}", true), Some(json!({"a": "{x,y}"})));
    }

    #[test]
    fn target_path_has_indexes_and_escaped_dots() {
        let expected = json!({"a": {"b.c": [null, {"d": "x"}]}});
        assert_eq!(set(r"a.b\.c[1].d", "x", false), Some(expected));
        for wrong in ["a[x]", "a[1", "a[99999999]"] {
            assert_eq!(set(wrong, "x", false), None, "{wrong}");
        }
    }
}
