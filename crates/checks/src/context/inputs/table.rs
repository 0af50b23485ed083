//! The columns of the table of inputs, and the type that is made of it.

use baoctl_core::model::quote;

/// One name among the inputs of a journal. A flag has the same name.
#[derive(Debug, Clone, Copy)]
pub struct Input {
    pub name: &'static str,
    pub form: Form,
    printed: &'static [Printed],
    pub sent: Sent,
}

/// The form of an input on the command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    Switch,
    Value,
    /// Values that are separated by commas.
    List,
    /// Its text is the flag.
    Verbatim,
    /// No flag has its name.
    Note,
}

/// The printed commands that repeat a flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Printed {
    /// Each command on the target.
    Always,
    /// The command that starts the run again.
    Start,
    /// `check` and `rehearse`.
    Trial,
    /// `resume`, if the journal lacks the value.
    Resume,
}

/// The machines of `--host` that get a flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sent {
    ToAll,
    /// The flag is about the data, in which machines that join have no part.
    ToFirst,
    Never,
}

impl Input {
    /// True if a command has a flag of its name.
    pub const fn is_flag(&self) -> bool {
        !matches!(self.form, Form::Verbatim | Form::Note)
    }

    pub(super) fn is_printed_in(&self, command: Printed) -> bool {
        self.printed.contains(&command) || self.printed.contains(&Printed::Always)
    }

    pub(super) fn format_flag(&self, text: &str) -> String {
        match self.form {
            Form::Switch => format!(" --{}", self.name),
            Form::Value | Form::List => format!(" --{} {}", self.name, quote(text)),
            Form::Verbatim => format!(" {text}"),
            Form::Note => String::new(),
        }
    }
}

/// A flag with a value.
pub(super) const fn value(name: &'static str, printed: &'static [Printed], sent: Sent) -> Input {
    Input {
        name,
        form: Form::Value,
        printed,
        sent,
    }
}

/// A flag without a value.
pub(super) const fn switch(name: &'static str, printed: &'static [Printed], sent: Sent) -> Input {
    Input {
        form: Form::Switch,
        ..value(name, printed, sent)
    }
}

/// A flag with several values.
pub(super) const fn list(name: &'static str, printed: &'static [Printed], sent: Sent) -> Input {
    Input {
        form: Form::List,
        ..value(name, printed, sent)
    }
}

/// An input whose text is a flag of each command.
pub(super) const fn verbatim(name: &'static str) -> Input {
    Input {
        form: Form::Verbatim,
        ..value(name, &[Printed::Always], Sent::Never)
    }
}

/// An input that is no flag.
pub(super) const fn note(name: &'static str) -> Input {
    Input {
        form: Form::Note,
        ..value(name, &[], Sent::ToAll)
    }
}

/// A value that a journal records under `N` names. Without any of them it is the default.
pub(super) trait Recorded<const N: usize> {
    fn read(texts: [Option<&str>; N]) -> Self;
    fn write(&self) -> [Option<String>; N];
}

/// Makes `RunInputs` with a field for each row.
macro_rules! inputs {
    ($($(#[$doc:meta])* $field:ident: $type:ty = $($input:expr),+;)*) => {
        /// The inputs of a run. What holds for one process alone is in its options.
        #[derive(Debug, Clone, Default, PartialEq, Eq)]
        pub struct RunInputs {
            $($(#[$doc])* pub $field: $type,)*
        }

        impl RunInputs {
            /// Each name, in the order of printed flags.
            pub const ALL: &[Input] = &[$($($input),+),*];

            /// Reads them as a journal records them.
            pub fn read(recorded: &BTreeMap<String, String>) -> Self {
                let text = |input: Input| recorded.get(input.name).map(String::as_str);
                Self { $($field: Recorded::read([$(text($input)),+]),)* }
            }

            fn list_texts(&self) -> Vec<(&'static Input, String)> {
                let mut texts = Vec::new();
                $(texts.extend(self.$field.write());)*
                let all = Self::ALL.iter().zip(texts);
                all.filter_map(|(input, text)| Some((input, text?))).collect()
            }

            /// Takes from `other` each input that these lack.
            #[must_use]
            pub fn or(mut self, other: Self) -> Self {
                let none = Self::default();
                $(if self.$field == none.$field { self.$field = other.$field; })*
                self
            }

            /// Leaves out each input that `other` has with the same value.
            #[must_use]
            pub fn without(mut self, other: &Self) -> Self {
                let none = Self::default();
                $(if self.$field == other.$field { self.$field = none.$field; })*
                self
            }
        }
    };
}
pub(super) use inputs;
