//! Anonymous volumes: the next container gets one only if its image declares it, and 2.7 does not.

use std::path::Path;

use super::Container;
use baoctl_core::files::is_in_memory;

/// The label with the files of a Compose project.
const COMPOSE_FILES: &str = "com.docker.compose.project.config_files";

/// True for a name that the engine has made up.
pub(in crate::host) fn is_generated(name: &str) -> bool {
    name.len() == 64 && name.bytes().all(|it| it.is_ascii_hexdigit())
}

/// Says how each later container gets this volume.
fn describe_mount(volume: &str, path: &Path) -> String {
    let name = if path.ends_with("logs") {
        "openbao-logs"
    } else {
        "openbao-data"
    };
    let path = path.display();
    format!(
        "create the container again with `--volume {volume}:{path}`. With Compose, add \
         `- {name}:{path}` to the service's `volumes`, and `{name}: {{external: true, \
         name: {volume}}}` to `volumes` at the top level, then type `docker compose up -d`. If the \
         server runs then, unseal it"
    )
}

impl Container {
    /// Returns the anonymous volume that holds this path, and how to keep it.
    pub fn find_anonymous_volume(&self, path: &Path) -> Option<(&str, String)> {
        let mount = self.find_mount(path).filter(|it| is_generated(&it.name))?;
        let is_named = self.read_definition().contains(&mount.name);
        let hint = describe_mount(&mount.name, &mount.destination);
        (!is_named).then_some((&mount.name, hint))
    }

    /// True if the next container gets this file: from a volume that lasts, or a secret of Podman.
    pub fn outlasts(&self, file: &Path) -> bool {
        let Some(mount) = self.find_mount(file) else {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            let words = self.found.config.more["CreateCommand"].to_string();
            let mut secrets = words.split("--secret").skip(1);
            return secrets.any(|it| it.contains(&*name));
        };
        let is_emptied = mount.kind == "volume" && is_in_memory(&mount.source);
        !is_emptied && self.find_anonymous_volume(file).is_none()
    }

    /// Returns the text that the container was made from, as far as it is known.
    fn read_definition(&self) -> String {
        let (config, host) = (&self.found.config, &self.found.host_config.more);
        if let Some(command) = config.more.get("CreateCommand") {
            return command.to_string();
        }
        // Compose hands an anonymous volume to the next container by its name.
        let in_project = self.project_directory().zip(self.label(COMPOSE_FILES));
        let texts = in_project.and_then(|(directory, files)| {
            let read = |file| std::fs::read_to_string(Path::new(directory).join(file)).ok();
            files.split(',').map(read).collect()
        });
        texts.unwrap_or_else(|| format!("{}{}", host["Binds"], host["Mounts"]))
    }

    /// Names the anonymous volumes with a server's data that no container uses, and how to mount
    /// one.
    pub fn describe_lost_volumes(&self, path: &Path) -> Option<String> {
        let unused = ["volume", "ls", "--quiet", "--filter=dangling=true"];
        let unused = self.call(&unused).ok()?;
        let mut inspect = vec!["volume", "inspect", "--format={{.Name}} {{.Mountpoint}}"];
        inspect.extend(unused.lines().filter(|it| is_generated(it)));
        let mut found = Vec::new();
        let places = self.call(&inspect).ok()?;
        for (name, place) in places.lines().filter_map(|it| it.split_once(' ')) {
            let changed = |file| Path::new(place).join(file).metadata().ok()?.modified().ok();
            let changed = changed("vault.db").or_else(|| changed("core/_keyring"));
            found.extend(changed.map(|at| (std::cmp::Reverse(at), name)));
        }
        found.sort_unstable();
        let names: Vec<&str> = found.into_iter().map(|(_, name)| name).collect();
        Some(format!(
            "{} of {} is in no volume. No container uses these volumes with a server's data, the \
             newest first: {}. Do not prune them. If the first is this server's, {}",
            path.display(),
            self.name(),
            names.join(", "),
            describe_mount(names.first()?, path)
        ))
    }
}
