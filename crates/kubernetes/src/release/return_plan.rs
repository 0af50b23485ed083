//! Plans the rollback of a Helm release: it undoes the run's change, and keeps later ones.
//!
//! It merges three revisions, so it needs no call of `helm`: that before the run, the run's own,
//! and today's.

use serde_json::Value;

use super::chart_object::is_same_object;
use super::record::RevisionValues;
use super::target::ReleaseState;
use crate::KubernetesPlatform;
use baoctl_platform::chart::change::{config_value, find_config, is_on};
use baoctl_platform::chart::isolation::end_isolation;
use baoctl_platform::chart::undo::{copy_value, list_differences, undo_change};
use baoctl_platform::config::{have_same_seals, restore_storage};
use baoctl_platform::{Result, ensure, name_some};

/// The release that a rollback returns to. It may hold secrets.
pub(super) struct ReturnPlan {
    /// The objects that it had before the run too.
    pub(super) objects: Vec<Value>,
    /// Its values; `None` if it is the old revision.
    pub(super) values: Option<ReturnedValues>,
    /// What becomes of later changes, for people.
    pub(super) remark: Option<String>,
}

/// Today's values without the change of a run. They may hold secrets.
pub(super) struct ReturnedValues {
    pub(super) own: Value,
    /// Those of the chart; `None` if they are not known.
    pub(super) defaults: Option<Value>,
    /// The later changes among them, for people.
    pub(super) later: String,
}

/// What a rollback does to the changes of a release since the run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaterEdits {
    Kept,
    Undone,
}

struct RevisionContent {
    release: Box<ReleaseState>,
    values: RevisionValues,
}

impl KubernetesPlatform {
    /// Plans the return to the revision from before a run.
    pub(super) async fn plan_return(&self, number: u64, later: LaterEdits) -> Result<ReturnPlan> {
        let mut whole = ReturnPlan {
            objects: self.read_objects(number).await?,
            values: None,
            remark: None,
        };
        let (own, deployed) = (
            self.find_change(number).await?,
            self.deployed_revision().await?,
        );
        let Some(own) = own.filter(|it| *it < deployed && later == LaterEdits::Kept) else {
            return Ok(whole);
        };
        let read = async |number| {
            let values = self.read_values(number).await?;
            let release = Box::new(self.release_in(&self.read_objects(number).await?)?);
            Result::Ok(RevisionContent { release, values })
        };
        let all = [read(number).await?, read(own).await?, read(deployed).await?];
        match self.merge_revisions(&all) {
            Ok(plan) => Ok(plan.unwrap_or(whole)),
            Err(why) => {
                let names = name_changes(&all[1].values, &all[2].values.own, &all[2].values.chart);
                whole.remark = Some(format!(
                    "the rollback also undoes later changes of the release, because {why}: {}. Undo them in Git or in your values too",
                    names.join(", ")
                ));
                Ok(whole)
            }
        }
    }

    /// Returns `None` if nothing has changed since the run, and an error if that cannot stay.
    fn merge_revisions(&self, all: &[RevisionContent; 3]) -> Result<Option<ReturnPlan>> {
        let [before, after, now] = all.each_ref().map(|it| &*it.release);
        let has_seal = |it: &ReleaseState| have_same_seals(&it.config, &now.config);
        ensure!(has_seal(before), "the old data needs its old seal");
        let has_series = |it: &ReleaseState| it.spec().has_series_of(&now.spec());
        let leaves_raft = !is_on(&all[0].values.all["server"]["ha"]["enabled"]);
        ensure!(
            !leaves_raft || has_series(before) || has_series(after),
            "the old storage needs its old version of OpenBao"
        );
        let (map, set) = (
            self.config_map_in(&before.objects)?,
            self.set_in(&before.objects)?,
        );
        let mut objects = Vec::new();
        for old in &before.objects {
            let find = |it: &ReleaseState| {
                let found = it.objects.iter().find(|it| is_same_object(it, old));
                found.cloned().unwrap_or_default()
            };
            let mut object = undo_change(old, &find(after), &find(now));
            if old == set {
                copy_value(old, &mut object, "spec.replicas");
            } else if old == map && leaves_raft {
                let config = restore_storage(&before.config, &end_isolation(&now.config))?;
                object["data"][&self.config_source.key] = config.into();
            }
            objects.extend(object.is_object().then_some(object));
        }
        let values = merge_values(all.each_ref().map(|it| &it.values), leaves_raft)?;
        let mut names = name_changes(&all[0].values, &values, &all[2].values.chart);
        let pod = |set: &Value| set["spec"]["template"]["spec"].clone();
        if names.is_empty() && pod(self.set_in(&objects)?) != pod(set) {
            names.push("patches of the pods".to_owned());
        }
        let later = name_some(&names);
        Ok((!names.is_empty()).then(|| ReturnPlan {
            objects,
            remark: Some(format!("later changes of the release stay: {later}")),
            values: Some(ReturnedValues {
                own: values,
                defaults: merge_defaults(all.each_ref().map(|it| &it.values)),
                later,
            }),
        }))
    }
}

/// Returns today's values without the change of the run.
fn merge_values([before, after, now]: [&RevisionValues; 3], leaves_raft: bool) -> Result<Value> {
    let mut values = undo_change(&before.own, &after.own, &now.own);
    if !leaves_raft {
        copy_value(&before.own, &mut values, "server.ha.replicas");
        return Ok(values);
    }
    for mode in ["server.standalone", "server.ha"] {
        copy_value(&before.own, &mut values, mode);
    }
    if let [Some(old), Some(new)] = [before, now].map(|it| find_config(&it.all["server"])) {
        let config = restore_storage(&old, &end_isolation(&new))?;
        // The default of another chart may be another storage.
        if config != old || before.chart != now.chart {
            values["server"]["standalone"]["config"] = config_value(&config);
        }
    }
    Ok(values)
}

/// Returns today's defaults without the values of the run, which `--reuse-values` copies there.
fn merge_defaults([before, after, now]: [&RevisionValues; 3]) -> Option<Value> {
    let are_known = before.defaults.is_object() && now.defaults.is_object();
    are_known.then(|| undo_change(&before.defaults, &after.all, &now.defaults))
}

fn name_changes(from: &RevisionValues, values: &Value, chart: &str) -> Vec<String> {
    let mut names = list_differences(&from.own, values);
    names.extend((from.chart != chart).then(|| format!("chart {chart}")));
    names
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn default_configuration_of_a_later_chart_does_not_replace_the_old_storage() {
        let file = json!({"server": {"standalone": {"config": "storage \"file\" {}\n"}}});
        let raft = json!({"server": {"standalone": {"enabled": false}, "ha": {"enabled": true,
            "raft": {"enabled": true, "config": "storage \"raft\" {}\n"}}}});
        let revision = |own: &Value, all: &Value, chart: &str| RevisionValues {
            own: own.clone(),
            all: all.clone(),
            defaults: Value::Null,
            chart: chart.to_owned(),
        };
        let before = revision(&json!({}), &file, "0.29.2");
        let [after, now] = ["0.29.2", "0.30.0"].map(|it| revision(&raft, &raft, it));
        assert_eq!(
            merge_values([&before, &after, &after], true).unwrap(),
            json!({})
        );
        assert_eq!(merge_values([&before, &after, &now], true).unwrap(), file);
    }

    #[test]
    fn values_of_the_run_leave_the_defaults_and_those_of_a_later_chart_stay() {
        let chart = json!({"ha": {"enabled": false, "replicas": 3}, "tag": "1", "env": []});
        let raft = json!({"ha": {"enabled": true, "replicas": 3, "id": true}, "tag": "1",
            "env": [{"name": "ID"}]});
        let revision = |defaults: &Value| RevisionValues {
            own: json!({}),
            all: raft.clone(),
            defaults: defaults.clone(),
            chart: String::new(),
        };
        let merge = |now| merge_defaults([&revision(&chart), &revision(&chart), &revision(now)]);
        let (mut newer, mut reused_twice) = (chart.clone(), raft.clone());
        newer["tag"] = "2".into();
        reused_twice["tag"] = "2".into();
        for (now, back) in [
            (&raft, &chart),
            (&chart, &chart),
            (&newer, &newer),
            (&reused_twice, &newer),
        ] {
            assert_eq!(merge(now).as_ref(), Some(back));
        }
        assert_eq!(merge(&Value::Null), None);
    }
}
