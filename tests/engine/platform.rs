//! The scripted platform behaves like the real ones.

use std::sync::Arc;

use crate::behaviour::check_platform;
use crate::scripted::{Faults, Lab};

#[tokio::test(start_paused = true)]
async fn scripted_platform_behaves_like_every_platform() {
    let lab = Lab::new("migrate-by-restore", (1, 1));
    check_platform(lab.platform(&Arc::new(Faults::none())).as_ref()).await;
}
