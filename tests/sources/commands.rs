//! The commands that messages name, also those that no other test gets printed.

use regex::Regex;

use crate::layers::sources;
use crate::printed::assert_commands_parse;
use baoctl::cli::check_command_line;

#[test]
fn each_command_in_a_message_is_one_of_the_parser() {
    let (continued, command) = (
        Regex::new(r"\\\n *").unwrap(),
        Regex::new("`baoctl [^`{\n]*`").unwrap(),
    );
    let mut count = 0;
    for code in sources().values() {
        let code = continued.replace_all(code.split("mod tests {").next().unwrap(), "");
        for found in command.find_iter(&code) {
            assert_commands_parse(found.as_str(), check_command_line);
            count += 1;
        }
    }
    assert!(count > 100, "{count}");
}

#[test]
fn printed_command_that_does_not_work_fails_its_test() {
    for output in [
        "next:    sudo baoctl reseed --unit openbao",
        "or:      baoctl upgrade",
        "see `baoctl status --everything`",
        r#"{"next": ["baoctl attach --host a,b"]}"#,
    ] {
        assert!(
            std::panic::catch_unwind(|| assert_commands_parse(output, check_command_line)).is_err(),
            "{output}"
        );
    }
}
