//! The commands that create a container again, where no file describes it.

use std::path::Path;

use super::Container;
use super::twin::list_flags;
use baoctl_core::model::quote;
use baoctl_platform::Result;

impl Container {
    /// Gets an image, unless the engine has it.
    pub fn pull(&self, image: &str) -> Result<()> {
        let found = self.call(&["image", "inspect", image]);
        found.or_else(|_| self.call(&["pull", image])).map(drop)
    }

    /// True if it was made of this image. Podman adds the registry to a short name.
    pub fn has_image(&self, image: &str) -> bool {
        self.image() == image
            || self.engine == "podman" && self.image().ends_with(&format!("/{image}"))
    }

    /// Writes the commands for another image. They read what may be secret from the old container.
    ///
    /// `directory` is private.
    pub fn describe_replacement(&self, image: &str, directory: &Path) -> String {
        if self.variables().any(|it| it.1.contains('\n')) {
            return "# it has a variable of several lines, which only your own command can give"
                .to_owned();
        }
        let (engine, name, host) = (self.engine, self.name(), &self.found.host_config);
        let mut flags = [self.list_shared_flags(), self.list_name_flags(true)].concat();
        let restart = [("Name", "restart")];
        flags.extend(list_flags(&host.more["RestartPolicy"], &restart));
        let networks = self.list_networks(true);
        flags.extend(networks.iter().map(|it| format!("--network={it}")));
        for (port, bindings) in &host.port_bindings {
            flags.extend(bindings.iter().flatten().map(|it| match &*it.host_ip {
                "" => format!("--publish={}:{port}", it.host_port),
                ip if ip.contains(':') => format!("--publish=[{ip}]:{}:{port}", it.host_port),
                ip => format!("--publish={ip}:{}:{port}", it.host_port),
            }));
        }
        for it in self.file_mounts() {
            let from = if it.name.is_empty() {
                &it.source
            } else {
                Path::new(&it.name)
            };
            let mode = if it.is_writable { "" } else { ":ro" };
            let (from, to) = (from.display(), it.destination.display());
            flags.push(format!("--volume={from}:{to}{mode}"));
        }
        let command = self.list_command();
        flags.extend([format!("--entrypoint={}", command[0]), image.to_owned()]);
        let mut words: Vec<String> = flags.iter().map(|it| quote(it)).collect();
        let read = |format: &str| format!("{engine} container inspect {name} --format '{format}'");
        let first = self.found.args.len() + 1 - command.len();
        for (index, word) in (first..).zip(&command[1..]) {
            words.push(match *word {
                "server" | "bao" => (*word).to_owned(),
                _ => format!("\"$({})\"", read(&format!("{{{{index .Args {index}}}}}"))),
            });
        }
        let [env, labels] =
            ["env", "labels"].map(|it| quote(&directory.join(it).to_string_lossy()));
        format!(
            "# as root; add your host name, health check, log options, devices, aliases and fixed addresses, if you have any\n\
             {} >{env} &&\n{} >{labels} &&\n\
             {engine} create --name {name}-new --env-file {env} --label-file {labels} {} &&\n\
             rm {env} {labels} && {engine} stop {name} && {engine} rename {name} {name}-old &&\n\
             {engine} rename {name}-new {name} && {engine} start {name} && {engine} rm {name}-old",
            read("{{range .Config.Env}}{{println .}}{{end}}"),
            read("{{range $k, $v := .Config.Labels}}{{$k}}={{println $v}}{{end}}"),
            words.join(" ")
        )
    }
}
