//! Starts or reloads HAProxy with a new configuration, and restores the old one if that fails.

use super::{Binds, Driver, Loaded, UpdateError, validate::validate};
use crate::{
    config::{Apps, Generated},
    haproxy::{control, master, socket},
};
use haproxy_gen_core::{apply::Reason, render::blame};
use std::time::Duration;
use tokio::time::Instant;

/// How often a configuration is tried from which all was left out that HAProxy complained about when it began with it.
const TRIES_MAX: usize = 3;

/// When a configuration that was refused is tried again although nothing about it has changed. HAProxy may stop listening
/// while it tries, so this is rare.
const RETRY: Duration = Duration::from_secs(300);

/// A configuration that HAProxy did not take, for no fault of an app, or with which it does not answer.
#[derive(Debug)]
pub(super) struct Rejected {
    wanted: Loaded,
    until: Instant,
    why: String,
}

impl Driver {
    /// Has HAProxy read a configuration for these apps, without what it does not take. `held` as in [`validate`].
    pub(super) async fn load(
        &mut self,
        apps: &Apps,
        wanted: &Loaded,
        held: Option<&Binds>,
        reasons: &[Reason],
    ) -> Result<(), UpdateError> {
        if let Some(rejected) = self.rejected.as_ref().filter(|rejected| rejected.wanted == *wanted)
            && rejected.until > Instant::now()
        {
            return Err(UpdateError::Rejected(rejected.why.clone()));
        }
        let loaded = self.try_load(apps, held).await;
        match &loaded {
            Ok(()) => {
                let reasons: Vec<String> = reasons.iter().map(ToString::to_string).collect();
                tracing::info!(because = reasons.join("; "), "HAProxy loaded its configuration");
                self.status.note_load(reasons);
            }
            Err(error) if error.error_output().is_some() || has_read(error) => {
                let why = proffer_client::exit::chain(error);
                self.rejected = Some(Rejected { wanted: wanted.clone(), until: Instant::now() + RETRY, why });
            }
            Err(_) => {}
        }
        loaded
    }

    async fn try_load(&mut self, apps: &Apps, held: Option<&Binds>) -> Result<(), UpdateError> {
        let mut last = None;
        for _ in 0..TRIES_MAX {
            let parts = &mut self.parts;
            let generated = validate(&mut parts.generator, &parts.files, &parts.program, apps, held).await?;
            self.status.note(&generated.built);
            // Without what was left out it may be what HAProxy has already.
            if !self.parts.haproxy.is_missing() && self.loaded.as_ref() == Some(&self.of(&generated)) {
                return Ok(());
            }
            let Err(error) = self.switch(&generated).await else { return Ok(()) };
            let blamed = error.error_output().map(|error_output| blame(&generated.rendered, error_output));
            let Some(blamed) = blamed.filter(|blamed| !blamed.is_empty()) else { return Err(error) };
            self.parts.generator.refuse(blamed, &generated.built.model, apps);
            last = Some(error);
        }
        last.map_or(Ok(()), Err)
    }

    /// Puts a configuration in place and has HAProxy read it. If HAProxy does not take it, all is put back.
    async fn switch(&mut self, generated: &Generated) -> Result<(), UpdateError> {
        let files = self.parts.files.clone();
        let before = files.texts()?;
        // Should this process end now, the next one must not believe that all is as before.
        let loaded = self.loaded.take();
        let fingerprint = self.parts.saved.loaded.take();
        self.parts.generator.remember(&mut self.parts.saved);
        self.parts.saved.write(&files)?;
        files.accept(&generated.rendered)?;
        self.reload_at = Instant::now() + self.parts.reload_interval;
        let read = self.parts.haproxy.load().await;
        self.parts.metrics.on_load(read.is_ok());
        let new = self.of(generated);
        let error = match read {
            Err(error) if !error.has_read() => error,
            read => {
                self.parts.saved.loaded = Some(new.fingerprint());
                self.loaded = Some(new);
                return Ok(read?);
            }
        };
        if error.error_output().is_some() {
            files.restore(&before)?;
            self.loaded = loaded;
            self.parts.saved.loaded = fingerprint;
        } else if is_absent(&error) {
            // Whoever runs it has it read the file when it starts.
            self.parts.saved.loaded = Some(new.fingerprint());
        }
        Err(error.into())
    }

    pub(super) fn of(&self, generated: &Generated) -> Loaded {
        let services = generated.built.model.services.values().filter(|service| service.listens);
        Loaded {
            topology: generated.rendered.topology.clone(),
            stamps: self.parts.generator.stamps(),
            binds: services.map(|service| (service.port, service.address)).collect(),
        }
    }
}

fn has_read(error: &UpdateError) -> bool {
    matches!(error, UpdateError::Haproxy(error) if error.has_read())
}

fn is_absent(error: &control::Error) -> bool {
    matches!(error, control::Error::Master(master::Error::Socket(socket::Error::NotListening(_))))
}
