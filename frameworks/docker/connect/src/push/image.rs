//! An image from `docker save`, as the blobs that a registry stores.

use anyhow::{Context, Result, ensure};
use flate2::{Compression, write::GzEncoder};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::{
    fs::{self, File},
    io::{self, BufRead, BufReader, Seek},
    path::{Path, PathBuf},
};
use tempfile::TempDir;

pub(super) const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const CONFIG: &str = "application/vnd.oci.image.config.v1+json";
const GZIP_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";
const ZSTD_LAYER: &str = "application/vnd.oci.image.layer.v1.tar+zstd";

pub(super) struct Image {
    pub(super) config: Blob,
    pub(super) layers: Vec<Blob>,
    _directory: TempDir,
}

pub(super) struct Blob {
    pub(super) path: PathBuf,
    pub(super) digest: String,
    pub(super) size: u64,
    kind: &'static str,
}

impl Image {
    pub(super) fn unpack(mut archive: File) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let root = directory.path().canonicalize()?;
        archive.rewind()?;
        tar::Archive::new(BufReader::new(archive)).unpack(&root)?;
        let inside = |name: &Value| {
            let path = root.join(name.as_str().context("the image's manifest lacks a file")?).canonicalize()?;
            ensure!(path.starts_with(&root), "the image's archive names a file outside of it");
            Ok(path)
        };
        let manifest: Value = serde_json::from_slice(&fs::read(inside(&"manifest.json".into())?)?)?;
        let layers = manifest[0]["Layers"].as_array().into_iter().flatten().map(|name| Blob::of_layer(&inside(name)?));
        let layers = layers.collect::<Result<_>>()?;
        Ok(Self { config: Blob::of(inside(&manifest[0]["Config"])?, CONFIG)?, layers, _directory: directory })
    }

    pub(super) fn manifest(&self) -> Value {
        let describe = |blob: &Blob| json!({"mediaType": blob.kind, "digest": blob.digest, "size": blob.size});
        let layers: Vec<Value> = self.layers.iter().map(describe).collect();
        json!({"schemaVersion": 2, "mediaType": MANIFEST, "config": describe(&self.config), "layers": layers})
    }
}

impl Blob {
    /// The classic image store saves its layers without compression.
    fn of_layer(path: &Path) -> Result<Self> {
        let mut layer = BufReader::new(File::open(path)?);
        match layer.fill_buf()? {
            [0x1f, 0x8b, 8, ..] => Self::of(path.to_owned(), GZIP_LAYER),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Self::of(path.to_owned(), ZSTD_LAYER),
            _ => {
                let (file, compressed) = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?.keep()?;
                let mut encoder = GzEncoder::new(file, Compression::default());
                io::copy(&mut layer, &mut encoder)?;
                encoder.finish()?;
                Self::of(compressed, GZIP_LAYER)
            }
        }
    }

    fn of(path: PathBuf, kind: &'static str) -> Result<Self> {
        let mut file = BufReader::new(File::open(&path)?);
        let mut hash = Sha256::new();
        while let piece @ [_, ..] = file.fill_buf()? {
            let length = piece.len();
            hash.update(piece);
            file.consume(length);
        }
        Ok(Self {
            size: fs::metadata(&path)?.len(),
            path,
            digest: format!("sha256:{}", hex::encode(hash.finalize())),
            kind,
        })
    }
}
