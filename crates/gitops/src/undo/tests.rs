//! Moves the repositories of `tests/gitops` to Raft and back, with the real `git`.

use tempfile::TempDir;

use super::*;
use crate::program::run;
use crate::{Release, commit};

const SAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/gitops");
const RELEASE: &str = "bases/infrastructure/openbao/helm-release.yaml";
const RUN: Uuid = Uuid::from_u128(7);

struct Repository {
    directory: TempDir,
    plan: GitPlan,
}

impl Repository {
    /// Copies a sample as the tag `old`, and commits its move to a branch. `None` if it gets none.
    fn prepare_move(sample: &Path, namespace: &str, script: &str) -> Option<(Self, String)> {
        let release = Release {
            name: "openbao".to_owned(),
            namespace: namespace.to_owned(),
            replicas: 3,
            max_entry_size: None,
            version: None,
            cluster: None,
            context: "prod".to_owned(),
        };
        let directory = tempfile::tempdir().unwrap();
        let plan = GitPlan::new(directory.path().to_owned(), release);
        let it = Self { directory, plan };
        it.shell(&format!(
            "cp -r '{}/.' .; git init -q; git config user.name t; git config user.email t@example.org
             {script}
             git add --all; git commit -qm all; git tag old",
            Path::new(SAMPLES).join(sample).display()
        ));
        let change = it.plan.prepare().ok().filter(|it| !it.is_empty())?;
        let branch = it.plan.name_branch(&change, Some(RUN));
        commit(&it.plan.root, &change, &branch).unwrap();
        Some((it, branch.name))
    }

    fn move_platform(script: &str) -> Self {
        let (it, branch) = Self::prepare_move(Path::new("platform"), "openbao", script).unwrap();
        it.shell(&format!("git merge -q {branch}; git branch -d {branch}"));
        it
    }

    fn shell(&self, script: &str) -> String {
        run("sh", self.directory.path(), &["-ec", script], &[]).unwrap()
    }

    fn merge_return(&self) -> Change {
        let (change, branch) = prepare_return(&self.plan, RUN).unwrap();
        commit(&self.plan.root, &change, &branch).unwrap();
        self.shell(&format!("git merge -q {}", branch.name));
        change
    }

    /// Returns the values of the release, without its hook.
    fn read_values(&self) -> serde_json::Value {
        let checkout = Checkout::open(&self.plan.root, &self.plan.release).unwrap();
        let mut values = choice::find_unchecked(&checkout, &self.plan.release)
            .unwrap()
            .merged;
        values["server"]["postStart"].take();
        values
    }
}

#[test]
fn only_the_hook_and_the_job_keep_their_change_with_both_line_ends() {
    for script in [
        "",
        "find . -name '*.yaml' -exec perl -pi -e 's/\\n/\\r\\n/' {} +",
    ] {
        let repository = Repository::move_platform(script);
        let change = repository.merge_return();
        assert_eq!(change.hazards.len(), 1, "{:?}", change.hazards);
        assert!(change.hazards[0].starts_with("other clusters may use"));
        assert_eq!(
            repository.shell("git diff --name-only old"),
            format!("{RELEASE}\nbases/infrastructure/vault-config/job.yaml\n")
        );
        let read =
            |at: &str| repository.shell(&format!("git show {at}:{RELEASE} | sed /postStart/q"));
        assert_eq!(read("HEAD"), read("old"));
    }
}

#[test]
fn later_values_and_clients_return_with_the_release() {
    let repository = Repository::move_platform("");
    repository.shell(&format!(
        r"perl -pi -e 's/ui = true/ui = \${{ui:=false}}/; s/^(      replicas)/      logLevel: debug\n$1/; s/^      ha:/      ha:\n        apiAddr: x/' {RELEASE}
           printf 'kind: ConfigMap\nmetadata: {{name: new}}\ndata:\n  url: http://openbao-active.openbao.svc:8200\n' >bases/new.yaml
           printf 'kind: Other\nmetadata: {{name: other}}\nservice: openbao-active\n' >bases/other.yaml
           git add --all; git commit -qm later"
    ));
    let change = repository.merge_return();
    let read = |at: &str| repository.shell(&format!("git show {at}:{RELEASE} | sed /postStart/q"));
    let wanted = read("old").replace("ui = true", "ui = ${ui:=false}");
    assert_eq!(
        read("HEAD"),
        wanted.replace("      replicas", "      logLevel: debug\n      replicas")
    );
    assert_eq!(
        repository.shell("git grep -l openbao-active"),
        "bases/other.yaml\n"
    );
    assert!(
        change.hazards[0].starts_with("bases/other.yaml:3"),
        "{:?}",
        change.hazards
    );
    assert!(
        !repository.plan.prepare().unwrap().is_empty(),
        "it can move again"
    );
}

#[test]
fn squashed_move_is_undone_by_its_branch_and_refused_without_it() {
    let (repository, branch) =
        Repository::prepare_move(Path::new("platform"), "openbao", "").unwrap();
    let old = repository.read_values();
    repository.shell(&format!(
        "git merge -q --squash {branch}; git commit -qm other"
    ));
    repository.merge_return();
    assert_eq!(repository.read_values(), old);
    repository.shell(&format!("git branch -D {branch}"));
    let error = prepare_return(&repository.plan, RUN)
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("no commit of the checkout names run"),
        "{error}"
    );
}

#[test]
fn each_installer_gets_its_old_values_back_with_a_later_setting() {
    let mut count = 0;
    for sample in std::fs::read_dir(format!("{SAMPLES}/installers")).unwrap() {
        let sample = sample.unwrap().path();
        let Some((repository, branch)) = Repository::prepare_move(&sample, "vault", "") else {
            continue;
        };
        let mut old = repository.read_values();
        if old["server"]["ha"]["enabled"] == true {
            continue;
        }
        repository.shell(&format!(
            r#"git merge -q {branch}
               git diff --name-only old | xargs perl -pi -e 's/^( *)(service_registration .*)/$1$2\n$1log_level = "warn"/'
               git commit -qam later"#
        ));
        repository.merge_return();
        let mut now = repository.read_values();
        let [_, config] =
            [&mut old, &mut now].map(|it| it["server"]["standalone"]["config"].take().to_string());
        assert!(
            config.contains("log_level") && !config.contains("raft"),
            "{sample:?}: {config}"
        );
        assert_eq!(now, old, "{sample:?}");
        count += 1;
    }
    assert!(count > 15, "{count}");
}

#[test]
fn included_file_loses_its_values_and_gets_them_again_with_the_next_move() {
    let sample = Path::new("owners/refusal-without-hazards");
    let (repository, branch) = Repository::prepare_move(sample, "vault", "").unwrap();
    let file = "openbao-raft.values.yaml";
    repository.shell(&format!(
        "git merge -q {branch}; echo '      - {file}' >>helmfile.yaml; git commit -qam include"
    ));
    repository.merge_return();
    assert_eq!(
        repository.shell(&format!("git diff old apps; cat {file}")),
        NO_VALUES
    );
    let again = repository.plan.prepare().unwrap();
    assert!(again.files[Path::new(file)].contains("retry_join"));
    assert!(
        !again.hazards.concat().contains(file),
        "{:?}",
        again.hazards
    );
}
