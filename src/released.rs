//! Methods of released versions that only their users call. The crate asks the operation instead.

use crate::context::{ChildNamespaces, Context, DataOrigin, internal};
use crate::engine::ExecutionPlan;
use crate::operation;

impl Context {
    /// True if no server served the source's data when the run started.
    pub fn was_source_down(&self) -> bool {
        internal::Context::from(self).origin() == DataOrigin::StoppedServer
    }

    /// True if no member of the target is the source: its members hold no data before the run.
    pub fn is_source_apart(&self) -> bool {
        internal::Context::from(self).origin().is_apart()
    }
}

impl ExecutionPlan {
    /// Returns how the plan treats child namespaces.
    pub fn children(&self) -> ChildNamespaces {
        operation::find_children(|kind| self.has(kind))
    }

    /// True when the plan restores a snapshot in place of a source.
    pub fn restores_snapshot(&self) -> bool {
        self.operation().profile().origin == DataOrigin::Snapshot
    }
}
