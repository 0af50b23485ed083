//! Copies of the records of `helm` that a rollback needs: `helm` keeps the last 10, and Flux the last 5.
//!
//! A record may hold secrets, so its copy is a Secret beside it.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, ObjectMeta};
use uuid::Uuid;

use super::record;
use crate::KubernetesPlatform;
use crate::api::client::{call, ignore_existing};
use crate::api::labels::{RELEASE, labels};
use baoctl_core::journal::Armed;
use baoctl_platform::{Result, refused};

/// The labels of a copy with its revision, and with the run that needs it.
const REVISION: &str = "baoctl/revision";
const RUN: &str = "baoctl/kept-for";

/// The copy of a record.
pub(super) struct KeptRevision {
    pub(super) number: u64,
    pub(super) secret: String,
    run: Uuid,
}

impl KubernetesPlatform {
    /// Lists the copies, those of the newest run first.
    pub(super) async fn list_kept_revisions(&self) -> Result<Vec<KeptRevision>> {
        let labels = format!("{RELEASE}={},{REVISION}", self.options.release);
        let (secrets, params) = (
            self.records().api::<Secret>(),
            ListParams::default().labels(&labels),
        );
        let found = call("listing the kept revisions", secrets.list_metadata(&params)).await?;
        let kept = found.iter().filter_map(|it| {
            Some(KeptRevision {
                number: it.labels().get(REVISION)?.parse().ok()?,
                secret: it.name_any(),
                run: it.labels().get(RUN)?.parse().ok()?,
            })
        });
        let mut kept: Vec<KeptRevision> = kept.collect();
        kept.sort_by_key(|it| std::cmp::Reverse(it.run));
        Ok(kept)
    }

    /// Copies the revision from before a run, and the one with the run's change.
    pub(super) async fn copy_revisions(&self, before: u64, run: Uuid, armed: &Armed) -> Result<()> {
        let (release, id) = (&self.options.release, run.simple().to_string());
        // In this order no later revision can pass for the run's own.
        for number in self.find_change(before).await?.into_iter().chain([before]) {
            let mut labels = labels(release);
            labels.insert(REVISION.to_owned(), number.to_string());
            labels.insert(RUN.to_owned(), run.to_string());
            let name = format!("baoctl-{release}-revision-{number}-{}", &id[24..]);
            self.write_record(number, (name, "Opaque"), labels, armed)
                .await?;
        }
        Ok(())
    }

    /// Gives `helm` a revision back that it has removed.
    pub(super) async fn put_back_revision(&self, number: u64, armed: &Armed) -> Result<()> {
        let (release, version) = (&*self.options.release, &*number.to_string());
        let labels = [
            ("owner", "helm"),
            ("name", release),
            ("status", "superseded"),
            ("version", version),
        ];
        let labels = labels.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let secret = (record::secret_name(release, number), "helm.sh/release.v1");
        self.write_record(number, secret, labels.into(), armed)
            .await
    }

    async fn write_record(
        &self,
        number: u64,
        (name, kind): (String, &str),
        labels: BTreeMap<String, String>,
        armed: &Armed,
    ) -> Result<()> {
        let record = self.read_record(number).await?;
        let record = record.ok_or_else(|| refused!("no Secret has helm's revision {number}"))?;
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(name),
                labels: Some(labels),
                ..ObjectMeta::default()
            },
            type_: Some(kind.to_owned()),
            data: Some([(record::FIELD.to_owned(), ByteString(record))].into()),
            ..Secret::default()
        };
        ignore_existing(self.records().create(&secret, armed).await)
    }

    /// Removes the copies of a run, and returns the calls. Without `armed` it only lists them.
    pub(super) async fn remove_kept_revisions(
        &self,
        run: Uuid,
        armed: Option<&Armed>,
    ) -> Result<Vec<String>> {
        let mut calls = Vec::new();
        for it in self
            .list_kept_revisions()
            .await?
            .iter()
            .filter(|it| it.run == run)
        {
            if let Some(armed) = armed {
                self.records()
                    .delete::<Secret>(&it.secret, &DeleteParams::default(), armed)
                    .await?;
            }
            calls.push(format!(
                "remove Secret {}, a copy of helm's revision {}",
                it.secret, it.number
            ));
        }
        Ok(calls)
    }
}
