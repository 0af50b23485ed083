//! Formats numbers, times and text of servers for every form of output.

use std::fmt::Write;

use indicatif::HumanCount;

use super::Theme;
use baoctl_core::event::OutageEstimate;
use baoctl_core::model::Unit;

/// Formats a duration: `7.2 s`, `1 min 35 s`, `2 h 05 min`.
pub(crate) fn format_seconds(seconds: f64) -> String {
    if !seconds.is_finite() || seconds < 0.0 {
        return "?".to_owned();
    }
    if seconds < 59.95 {
        return format!("{seconds:.1} s");
    }
    // Lengths of time stay far below 2^52 seconds.
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss)]
    let whole = seconds.round() as u64;
    if whole < 3600 {
        format!("{} min {:02} s", whole / 60, whole % 60)
    } else {
        format!("{} h {:02} min", whole / 3600, whole / 60 % 60)
    }
}

/// Formats the length of an outage. With `at_least` its end was not observed, and both limits are
/// given.
#[must_use]
pub fn format_outage(at_most: f64, at_least: Option<f64>) -> String {
    let (least, most) = (at_least.map(format_seconds), format_seconds(at_most));
    match least.filter(|least| *least != most) {
        None => most,
        Some(least) => format!("between {least} and {most} (its end was not observed)"),
    }
}

/// Formats an estimate and compares the outage with it, if its end was observed.
pub(crate) fn format_estimate(estimate: OutageEstimate, was: f64, at_least: Option<f64>) -> String {
    let server = format_seconds(estimate.server);
    let off = (was / estimate.seconds - 1.0) * 100.0;
    let compared = if at_least.is_some() || !off.is_finite() {
        String::new()
    } else if off.abs() < 0.5 {
        "; the outage took just as long".to_owned()
    } else {
        let word = if off < 0.0 { "shorter" } else { "longer" };
        format!("; the outage was {:.0} % {word}", off.abs())
    };
    let all = format_seconds(estimate.seconds);
    format!("{all}, {server} of it for the server's own work{compared}")
}

/// Formats a duration in at most seven columns.
pub(crate) fn format_short_seconds(seconds: f64) -> String {
    let long = format_seconds(seconds);
    if long.len() <= 7 {
        return long;
    }
    long.replace(" min", "m")
        .replace(" s", "s")
        .replace(" h", "h")
}

/// Formats a count as `12,345`.
pub(crate) fn format_count(number: u64) -> String {
    HumanCount(number).to_string()
}

/// Formats bytes in binary units.
pub(crate) fn format_bytes(number: u64) -> String {
    if number < 1024 {
        return format!("{number} B");
    }
    #[allow(clippy::cast_precision_loss)]
    let mut value = number as f64 / 1024.0;
    let mut larger = ["MiB", "GiB", "TiB", "PiB"].into_iter();
    let mut unit = "KiB";
    // 1023.95 would be rounded to 1024.0.
    while value >= 1023.95
        && let Some(next) = larger.next()
    {
        value /= 1024.0;
        unit = next;
    }
    format!("{value:.1} {unit}")
}

/// Formats an amount with its unit.
pub(crate) fn format_amount(unit: Unit, number: u64) -> String {
    match unit {
        Unit::Bytes => format_bytes(number),
        Unit::Entries if number == 1 => "1 entry".to_owned(),
        Unit::Entries => format!("{} entries", format_count(number)),
    }
}

/// Formats progress: `12.0 MiB of 48.0 MiB`. Data that has outgrown its total is shown without that.
pub(crate) fn format_progress(unit: Unit, done: u64, total: Option<u64>) -> String {
    match (unit, total.filter(|it| *it >= done)) {
        (_, None) => format_amount(unit, done),
        (Unit::Bytes, Some(total)) => format!("{} of {}", format_bytes(done), format_bytes(total)),
        (Unit::Entries, Some(total)) => {
            format!("{} of {}", format_count(done), format_amount(unit, total))
        }
    }
}

/// Returns whole percent, 100 only when all is done.
pub(crate) fn percent(done: u64, total: u64) -> u8 {
    let percent = (u128::from(done) * 100).checked_div(total.into());
    percent.map_or(100, |it| u8::try_from(it.min(100)).unwrap_or(100))
}

/// Replaces control characters, which would move the cursor or change colours. Line ends stay.
pub(crate) fn clean_text(text: &str) -> String {
    let text = text.trim_end_matches(['\r', '\n']);
    clean_document(&text.replace('\r', "").replace('\t', " "))
}

/// Replaces control characters. Tabs and line ends stay.
pub(crate) fn clean_document(text: &str) -> String {
    let is_harmful = |c: char| c.is_control() && !matches!(c, '\n' | '\t') || is_bidi_control(c);
    text.replace("\r\n", "\n").replace(is_harmful, "\u{fffd}")
}

/// Escapes the control characters that JSON allows in a text.
pub(crate) fn escape_controls(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for c in json.chars() {
        if c.is_control() || is_bidi_control(c) {
            let _ = write!(escaped, "\\u{:04x}", u32::from(c));
        } else {
            escaped.push(c);
        }
    }
    escaped
}

/// Cleans text like [`clean_text`], and joins several lines to one.
pub(crate) fn clean_line(text: &str) -> String {
    let text = clean_text(text);
    if !text.contains('\n') {
        return text;
    }
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    lines.collect::<Vec<_>>().join(" | ")
}

/// Cuts a line to so many columns, and marks the cut.
pub(super) fn shorten(line: &str, width: usize, theme: Theme) -> String {
    console::truncate_str(line, width, theme.symbol("…", "...")).into_owned()
}

fn is_bidi_control(c: char) -> bool {
    matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_as_many_digits_as_are_of_use() {
        assert_eq!(format_seconds(0.04), "0.0 s");
        assert_eq!(format_seconds(59.94), "59.9 s");
        assert_eq!(format_seconds(59.97), "1 min 00 s");
        assert_eq!(format_seconds(3725.0), "1 h 02 min");
        assert_eq!(format_seconds(f64::NAN), "?");
        assert_eq!(format_short_seconds(7.0), "7.0 s");
        assert_eq!(format_short_seconds(3599.0), "59m 59s");
        assert_eq!(format_short_seconds(3725.0), "1h 02m");
        assert_eq!(format_count(0), "0");
        assert_eq!(format_count(1_234_567), "1,234,567");
        assert_eq!(format_bytes(1023), "1023 B");
        assert_eq!(format_bytes(1024 * 1024 - 1), "1.0 MiB");
        assert_eq!(format_bytes(1536), "1.5 KiB");
        assert_eq!(percent(999, 1000), 99);
        assert_eq!(percent(u64::MAX, u64::MAX), 100);
        assert_eq!(percent(1, 0), 100);
    }

    #[test]
    fn progress_never_exceeds_its_total() {
        let format = |done| format_progress(Unit::Entries, done, Some(34));
        assert_eq!(format(34), "34 of 34 entries");
        assert_eq!(format(35), "35 entries");
    }

    #[test]
    fn outage_is_compared_with_its_estimate_only_when_its_end_was_observed() {
        let assert_ends = |estimate: f64, was, least, end: &str| {
            let estimate = OutageEstimate {
                seconds: estimate,
                server: 2.0,
            };
            let text = format_estimate(estimate, was, least);
            assert!(text.ends_with(end), "{text}");
        };
        assert_ends(10.0, 8.3, None, "; the outage was 17 % shorter");
        assert_ends(10.0, 12.0, None, "; the outage was 20 % longer");
        assert_ends(10.0, 10.04, None, "; the outage took just as long");
        assert_ends(0.0, 0.0, None, "own work");
        assert_ends(10.0, 7200.0, Some(9.0), "own work");
        assert_eq!(format_outage(8.3, None), "8.3 s");
        assert_eq!(
            format_outage(7200.0, Some(9.0)),
            "between 9.0 s and 2 h 00 min (its end was not observed)"
        );
    }

    #[test]
    fn control_characters_are_replaced_and_lines_are_joined() {
        assert_eq!(clean_text("a\u{1b}[31mb\r\n"), "a\u{fffd}[31mb");
        assert_eq!(clean_text("x\u{202e}y\u{9b}2J"), "x\u{fffd}y\u{fffd}2J");
        assert_eq!(clean_line("a\n\n  b\n"), "a | b");
        assert_eq!(clean_line(" a "), " a ");
    }
}
