//! Debian's registry on a machine of a test, with images that are made from busybox.

use super::image::{layer, sha256};
use crate::{
    process::{Process, machine::Machine},
    wait::until_true,
};
use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::{
    fs,
    net::TcpStream,
    path::{Path, PathBuf},
};

/// `me` with the password `???~~~>>>`, as htpasswd writes it.
const USERS: &str = "me:$2y$05$fMzCvYjQsrbxqFSW22/GceChIXOUFYwWgmj0yfNnMJxCTwwA0tY2m\n";

/// The same as Docker's `config.json` has it.
pub const LOGIN: &str = "bWU6Pz8/fn5+Pj4+";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Public,
    /// Only for [`LOGIN`].
    Private,
}

/// It stops when this is dropped. All registries in one directory have the same images.
#[derive(Debug)]
pub struct Registry {
    _process: Process,
    url: String,
    storage: PathBuf,
}

impl Registry {
    pub async fn start(machine: &Machine, directory: &Path, port: u16, access: Access) -> Result<Self> {
        harness::require!(Program("docker-registry"), Program("/bin/busybox"));
        let storage = directory.join("registry");
        let mut settings = json!({
            "version": "0.1",
            "storage": {"filesystem": {"rootdirectory": storage}},
            "http": {"addr": format!("0.0.0.0:{port}")},
        });
        if access == Access::Private {
            fs::write(directory.join("users"), USERS)?;
            settings["auth"] = json!({"htpasswd": {"realm": "test", "path": directory.join("users")}});
        }
        let name = format!("registry-{port}");
        fs::write(directory.join(format!("{name}.yml")), settings.to_string())?;
        let arguments = ["serve".to_owned(), format!("{name}.yml")];
        let process = machine.start(&name, directory, Path::new("docker-registry"), &arguments, &[])?;
        until_true("the registry listens", || TcpStream::connect((machine.address.as_str(), port)).is_ok()).await;
        Ok(Self { _process: process, url: format!("http://{}:{port}", machine.address), storage })
    }

    /// Publishes `REPOSITORY:1`, which differs from the images of other repositories. The registry must be public.
    pub async fn publish(&self, repository: &str) -> Result<()> {
        proffer_client::tls::install_provider();
        let client = reqwest::Client::builder().no_proxy().build()?;
        let files = layer(Path::new("/bin/busybox"))?;
        let config = json!({
            "architecture": "amd64",
            "os": "linux",
            "config": {"Env": ["PATH=/bin", format!("REPOSITORY={repository}")]},
            "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{}", sha256(&files))]},
        });
        let kind = "application/vnd.oci.image.manifest.v1+json";
        let manifest = json!({
            "schemaVersion": 2,
            "mediaType": kind,
            "config": self.upload(&client, repository, "config.v1+json", config.to_string().into()).await?,
            "layers": [self.upload(&client, repository, "layer.v1.tar", files).await?],
        });
        let request = client.put(format!("{}/v2/{repository}/manifests/1", self.url)).header("content-type", kind);
        request.body(manifest.to_string()).send().await?.error_for_status()?;
        Ok(())
    }

    /// Returns the blob's entry for a manifest.
    async fn upload(&self, client: &reqwest::Client, repository: &str, kind: &str, blob: Vec<u8>) -> Result<Value> {
        let digest = format!("sha256:{}", sha256(&blob));
        let entry =
            json!({"mediaType": format!("application/vnd.oci.image.{kind}"), "size": blob.len(), "digest": digest});
        let begun = client.post(format!("{}/v2/{repository}/blobs/uploads/", self.url)).send().await?;
        let location = begun.headers().get("location").context("an upload has a location")?.to_str()?;
        client.put(format!("{location}&digest={digest}")).body(blob).send().await?.error_for_status()?;
        Ok(entry)
    }

    /// Deletes the images of a repository, as a rule of retention would.
    pub fn delete(&self, repository: &str) -> Result<()> {
        Ok(fs::remove_dir_all(self.storage.join("docker/registry/v2/repositories").join(repository))?)
    }
}
