//! Gives a container another image, which it gets at its next restart.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::container::{ComposeService, Container};
use super::installation::Runner;
use super::platform::HostPlatform;
use baoctl_core::files;
use baoctl_platform::image::change_image;
use baoctl_platform::{Platform, Result, ServerChange, refused};

/// The file of the [`Replacement`] in the run's directory.
pub(super) const REPLACEMENT: &str = "next-container";

/// The intent to replace one container. It does not apply to a later one of that name.
#[derive(Serialize, Deserialize)]
struct Replacement {
    container: String,
    image: String,
    /// False if the operator has to create the new one.
    by_compose: bool,
}

/// The server's container as it is now, and what is to replace it.
pub(super) struct ImageChange {
    container: Container,
    file: PathBuf,
    planned: Option<Replacement>,
    /// The wanted image.
    pub image: String,
}

impl HostPlatform {
    /// Observes the container for a change; `None` if that leaves the image alone.
    pub(super) async fn plan_image(&self, change: &ServerChange) -> Result<Option<ImageChange>> {
        let Some(version) = change.version.as_deref() else {
            return Ok(None);
        };
        let mut observed = self.observe_image(change)?;
        // A container with that version stays, whatever its image is called.
        if let Some(it) = &mut observed
            && change.image.is_none()
            && self.version().await? == version
        {
            it.container.image().clone_into(&mut it.image);
        }
        Ok(observed)
    }

    fn observe_image(&self, change: &ServerChange) -> Result<Option<ImageChange>> {
        let file = self.run_dir().join(REPLACEMENT);
        let planned = files::read_if_exists(&file)?;
        let is_needed = change.version.is_some() || planned.is_some();
        let (Runner::Container(known), true) = (&self.installation.runner, is_needed) else {
            return Ok(None);
        };
        let container = known.find_twin(known.name())?;
        let planned = planned.and_then(|it| serde_json::from_slice::<Replacement>(&it).ok());
        Ok(Some(ImageChange {
            image: change_image(container.image(), change),
            planned: planned.filter(|it| it.container == container.id()),
            container,
            file,
        }))
    }

    /// Returns the service that has to create the container again. Refuses if the operator has to.
    pub(super) fn find_replacement(&self) -> Result<Option<ComposeService>> {
        let observed = self.observe_image(&ServerChange::default())?;
        let Some((container, Some(planned))) = observed.map(|it| (it.container, it.planned)) else {
            return Ok(None);
        };
        let lines = match ComposeService::find(&container) {
            Some(service) if planned.by_compose => return Ok(Some(service)),
            Some(service) => service.describe_change(&planned.image),
            None => container.describe_replacement(&planned.image, self.run_dir()),
        };
        Err(refused!(
            "manual step: create {} again with the image {}, by your own command or these lines. Then continue, which unseals it. If the old version has served for long since this message, `resume` first: that renews the snapshot\n{lines}",
            container.name(),
            planned.image
        ))
    }
}

impl ImageChange {
    /// Returns the service, if a new image is all that Compose would change.
    fn find_service(&self) -> Option<ComposeService> {
        let service = ComposeService::find(&self.container)?;
        if let Some(planned) = &self.planned {
            return planned.by_compose.then_some(service);
        }
        // Containers in its network namespace would have to be created again too.
        let is_alone = self.container.find_network_sharers().ok()?.is_empty();
        (is_alone && service.is_current() && service.edit(&self.image).is_some()).then_some(service)
    }

    /// Lists the calls.
    pub fn describe(&self) -> Vec<String> {
        let (name, image) = (self.container.name(), &self.image);
        match self.find_service().and_then(|it| it.edit(image)) {
            Some((file, _)) => vec![
                format!("write {}: image {image}", file.display()),
                format!("compose up: create {name} again at its restart"),
            ],
            None => vec![format!(
                "manual step: create {name} again with {image}. The run stops for that, and prints the lines"
            )],
        }
    }

    /// True if the container has the image, or gets it at its restart.
    pub fn is_made(&self) -> bool {
        let is_same = self.container.has_image(&self.image);
        self.planned.as_ref().map_or(is_same, |planned| {
            let has_it = |it: ComposeService| it.read_image().as_ref() == Some(&self.image);
            !is_same && planned.image == self.image && self.find_service().is_none_or(has_it)
        })
    }

    /// Gets the image, and writes it to the files of Compose. The container runs on.
    pub fn apply(self) -> Result<()> {
        self.container.pull(&self.image)?;
        let service = self.find_service();
        let planned = Replacement {
            container: self.container.id().to_owned(),
            image: self.image,
            by_compose: service.is_some(),
        };
        files::write_private(&self.file, json!(planned).to_string().as_bytes())?;
        if let Some(service) = service {
            service.set_image(&planned.image)?;
        }
        if self.container.has_image(&planned.image) {
            files::remove_file(&self.file)?;
        }
        Ok(())
    }
}
