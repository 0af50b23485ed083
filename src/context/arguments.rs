//! The arguments of a run that only one command has.

use std::collections::BTreeMap;

use crate::journal::State;

/// The input with the image of `upgrade --image`.
pub(crate) const IMAGE: &str = "image";
/// The input with the names of `repair --gone`, separated by commas.
pub(crate) const GONE: &str = "gone";

/// The options of a run beyond the released `RunOptions`. The journal has them among its inputs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RunArguments {
    /// The image of the new version.
    pub(crate) image: Option<String>,
    /// The members whose data the operator has given up.
    pub(crate) gone: Vec<String>,
}

impl RunArguments {
    /// Reads them from the inputs of a run.
    pub(crate) fn read(inputs: &BTreeMap<String, String>) -> Self {
        let gone = inputs.get(GONE).into_iter().flat_map(|it| it.split(','));
        Self {
            image: inputs.get(IMAGE).cloned(),
            gone: gone.map(str::to_owned).collect(),
        }
    }

    /// Returns those that a run was started with.
    pub(crate) fn of_run(state: &State) -> Self {
        state
            .header()
            .map_or_else(Self::default, |it| Self::read(&it.inputs))
    }

    /// Writes them in place of those of an earlier run.
    pub(crate) fn write(self, inputs: &mut BTreeMap<String, String>) {
        let Self { image, gone } = self;
        let gone = (!gone.is_empty()).then(|| gone.join(","));
        for (name, value) in [(IMAGE, image), (GONE, gone)] {
            inputs.remove(name);
            inputs.extend(value.map(|it| (name.to_owned(), it)));
        }
    }
}
