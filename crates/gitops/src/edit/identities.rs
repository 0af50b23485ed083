//! Addresses that are the audience or the issuer of tokens. The server's roles compare them letter by letter.

use crate::Part;
use crate::find::checkout::Checkout;
use crate::find::document::Edit;
use crate::text::shell::{compile, matches};

/// The end of a key whose value is such a name.
const KEY: &str = r"(?i:audiences?|issuers?(?:[-_.]?ur[il])?|(?:\b|_)(?:aud|iss))";
/// What stands between a key and its value: in a list of lines, a list on one line, a container's variable, a default.
const BETWEEN: &str = r#"[\\"']*(?::(?:\s*\n *- [^\s]+)*\s*\n *- |[:= ]+\[[^\]]*|=[^\s=]*,|,?\s+value:| *\| *default|=["']?\$\{\w+:-|:-)?[\\"':= ]*"#;
/// The rest of the address of an issuer in the server itself.
const PROVIDER: &str = r#"^[^\s"']*/identity/oidc(?:/provider/[^\s/"']+)?/?(?:[\s"']|$)"#;
/// What stands before an address that is given to a variable.
const VARIABLE: &str = r#"(\w+)["']?(?:,?\s+value)? *[:=][-\\"' ]*(?:https?://)?$"#;

/// True if the host between these texts is part of such a name.
pub fn is_identity(before: &str, after: &str) -> bool {
    matches(&format!("{KEY}{BETWEEN}(?:https?://)?$"), before) || matches(PROVIDER, after)
}

/// Names each changed variable that its file also uses as such a name.
pub fn name_variables(checkout: &Checkout, addressing: &[Part]) -> Part {
    let describe = |edit: &Edit| {
        let text = checkout.read(&edit.file)?;
        let before = text.get(..edit.change.range.start)?;
        let name = compile(VARIABLE)?.captures(before)?.get(1)?.as_str();
        matches(&format!(r"{KEY}{BETWEEN}\$[({{]?{name}\b"), &text).then(|| {
            format!(
                "{}: {name} is also the audience or issuer of tokens. Keep the old address for that use, or logins fail",
                checkout.place_of(edit)
            )
        })
    };
    let edits = addressing.iter().flat_map(|it| &it.edits);
    Part::default().with_notes(edits.filter_map(describe).collect())
}
