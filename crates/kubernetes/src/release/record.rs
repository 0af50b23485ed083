//! The record that `helm` keeps of each revision. It holds the whole chart, but no subcharts.

use std::io;

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use k8s_openapi::ByteString;
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde_json::{Value, json};

use super::helm_release::merge;

/// The field of the Secret with the record.
pub(crate) const FIELD: &str = "release";

/// Returns the name of the Secret with a revision's record.
pub(crate) fn secret_name(release: &str, revision: u64) -> String {
    format!("sh.helm.release.v1.{release}.v{revision}")
}

/// The parts of a record that are needed. Values and manifest may hold secrets.
#[derive(Deserialize)]
struct Record {
    chart: Chart,
    /// The values that it was given.
    #[serde(default)]
    config: Value,
    manifest: SecretString,
    #[serde(default)]
    hooks: Vec<Hook>,
}

#[derive(Deserialize)]
struct Chart {
    metadata: Value,
    values: Value,
    schema: Option<ByteString>,
    templates: Option<Vec<ChartFile>>,
    files: Option<Vec<ChartFile>>,
}

#[derive(Deserialize)]
struct ChartFile {
    name: String,
    data: Option<ByteString>,
}

#[derive(Deserialize)]
struct Hook {
    path: String,
}

impl Record {
    /// Decodes a record. It returns no error, because that of the parser may quote a value.
    fn decode(record: &[u8]) -> Option<Self> {
        let compressed = base64_simd::STANDARD.decode_to_vec(record).ok()?;
        serde_json::from_reader(io::BufReader::new(GzDecoder::new(&*compressed))).ok()
    }

    /// True if the chart has subcharts: listed ones, or others that it was packed with.
    fn has_subcharts(&self) -> bool {
        let metadata = &self.chart.metadata;
        let listed = metadata["dependencies"].as_array();
        let directory = format!("{}/charts/", metadata["name"].as_str().unwrap_or_default());
        listed.is_some_and(|it| !it.is_empty())
            || self.hooks.iter().any(|it| it.path.starts_with(&directory))
            || (self.manifest.expose_secret()).contains(&format!("# Source: {directory}"))
    }
}

/// Returns the objects in a record as YAML; `None` if it cannot be read.
pub(crate) fn read_manifest(record: &[u8]) -> Option<SecretString> {
    Record::decode(record).map(|it| it.manifest)
}

/// The values of a revision. They may hold secrets.
pub(super) struct RevisionValues {
    /// Those that it was given.
    pub(super) own: Value,
    /// Those with the chart's defaults.
    pub(super) all: Value,
    /// The chart's defaults; null if they are not known.
    ///
    /// `helm upgrade --reuse-values` replaces them by all values of the revision before.
    pub(super) defaults: Value,
    /// The version of its chart, without a build; empty if that is not known.
    pub(super) chart: String,
}

/// Returns the values in a record; `None` if it cannot be read.
pub(super) fn read_values(record: &[u8]) -> Option<RevisionValues> {
    let Record { chart, config, .. } = Record::decode(record)?;
    let own = if config.is_null() { json!({}) } else { config };
    let (mut all, defaults) = (chart.values.clone(), chart.values);
    merge(&mut all, &own);
    let chart = chart.metadata["version"]
        .as_str()?
        .split('+')
        .next()?
        .to_owned();
    Some(RevisionValues {
        own,
        all,
        defaults,
        chart,
    })
}

/// Packs the chart in a record like `helm package`, or returns why it cannot.
///
/// `defaults` replace those of the record.
pub(crate) fn pack_chart(record: &[u8], defaults: Option<Value>) -> Result<Vec<u8>, &'static str> {
    let mut record =
        Record::decode(record).ok_or("baoctl cannot read helm's record of the release")?;
    record.chart.values = defaults.unwrap_or(record.chart.values);
    if record.has_subcharts() {
        return Err("the chart has subcharts, which helm's record of the release lacks");
    }
    pack(&record.chart).map_err(|_| "helm's record of the release has a chart with invalid names")
}

fn pack(chart: &Chart) -> io::Result<Vec<u8>> {
    let mut tar = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    let mut add = |name: &str, data: &[u8]| {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o600);
        header.set_size(data.len() as u64);
        tar.append_data(&mut header, format!("chart/{name}"), data)
    };
    // JSON is YAML.
    add("Chart.yaml", chart.metadata.to_string().as_bytes())?;
    add("values.yaml", chart.values.to_string().as_bytes())?;
    if let Some(schema) = &chart.schema {
        add("values.schema.json", &schema.0)?;
    }
    for file in chart.templates.iter().chain(&chart.files).flatten() {
        add(&file.name, file.data.as_ref().map_or(&[], |it| &it.0))?;
    }
    tar.into_inner()?.finish()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::io::{Read, Write};

    use super::*;

    /// Encodes a record as `helm` does.
    fn encode(record: &Value) -> Vec<u8> {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::best());
        gzip.write_all(record.to_string().as_bytes()).unwrap();
        base64_simd::STANDARD
            .encode_to_string(gzip.finish().unwrap())
            .into_bytes()
    }

    fn record() -> Value {
        json!({
            "name": "bao", "version": 3, "config": {"password": "of a client"},
            "manifest": "---\n# Source: openbao/templates/server.yaml\nkind: StatefulSet\n",
            "hooks": [{"path": "openbao/templates/tests/test.yaml"}],
            "chart": {
                "metadata": {"name": "openbao", "version": "0.29.2", "apiVersion": "v2"},
                "lock": null, "schema": "e30=", "values": {"server": {"mode": "0640", "size": 1_000_000}},
                "templates": [{"name": "templates/server.yaml", "data": "a2luZDogU3RhdGVmdWxTZXQ="}],
                "files": [{"name": "README.md", "data": null}],
            },
        })
    }

    #[test]
    fn chart_is_packed_from_the_record_of_a_release() {
        let packed = pack_chart(&encode(&record()), None).unwrap();
        let mut archive = tar::Archive::new(GzDecoder::new(&*packed));
        let entries = archive.entries().unwrap().map(|entry| {
            let mut entry = entry.unwrap();
            let path = entry.path().unwrap().display().to_string();
            let mut text = String::new();
            entry.read_to_string(&mut text).unwrap();
            (path, text)
        });
        let mut files: BTreeMap<String, String> = entries.collect();
        let mut parsed =
            |name: &str| -> Value { serde_json::from_str(&files.remove(name).unwrap()).unwrap() };
        let chart = &record()["chart"];
        assert_eq!(parsed("chart/Chart.yaml"), chart["metadata"]);
        assert_eq!(parsed("chart/values.yaml"), chart["values"]);
        assert_eq!(parsed("chart/values.schema.json"), json!({}));
        let others = [
            ("chart/README.md", ""),
            ("chart/templates/server.yaml", "kind: StatefulSet"),
        ];
        let others = others.map(|(name, text)| (name.to_owned(), text.to_owned()));
        assert_eq!(files, BTreeMap::from(others));
    }

    #[test]
    fn chart_with_subcharts_cannot_be_packed() {
        let refused = |pointer: &str, value: Value| {
            let mut record = record();
            *record.pointer_mut(pointer).unwrap() = value;
            pack_chart(&encode(&record), None).unwrap_err()
        };
        let source = "# Source: openbao/charts/csi/templates/set.yaml\n";
        for found in [
            refused(
                "/chart/metadata",
                json!({"name": "openbao", "dependencies": [{"name": "csi"}]}),
            ),
            refused("/manifest", source.into()),
            refused(
                "/hooks/0/path",
                "openbao/charts/csi/templates/job.yaml".into(),
            ),
        ] {
            assert!(found.contains("subcharts"), "{found}");
        }
    }

    #[test]
    fn unreadable_record_is_refused() {
        for record in [&b"no base64!"[..], b"e30=", &encode(&json!({"chart": "x"}))] {
            assert!(
                pack_chart(record, None)
                    .unwrap_err()
                    .contains("cannot read")
            );
        }
    }
}
