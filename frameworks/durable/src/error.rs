//! Why a framework cannot run.

/// An error of a type that depends on the framework or the store.
pub(crate) type Cause = Box<dyn std::error::Error + Send + Sync>;

/// Why a framework cannot run, and another term would not make it better.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It cannot listen.
    #[error(transparent)]
    Listen(#[from] proffer_server::listen::Error),
    /// Others could not reach it.
    #[error(transparent)]
    Advertise(#[from] proffer_server::advertise::Error),
    /// It cannot join the cluster.
    #[error(transparent)]
    Join(#[from] membership::Error),
    /// Its store cannot be used.
    #[error("{option}: the store cannot be opened")]
    Store {
        /// What says where it is.
        option: &'static str,
        #[source]
        source: coordination::Error,
    },
    /// The store is empty or somebody else's, and the directory knows another one.
    #[error(
        "{option}: the framework's state is missing. It was wiped, or {option} is wrong. Tasks keep running. Correct \
         {option}, or restore a backup with `proffer backup restore FILE`. To start without the state, which may kill \
         the framework's tasks, remove {}",
        .id_file.display()
    )]
    StateMissing {
        /// The flag that says where the store is.
        option: &'static str,
        /// The file that names the store.
        id_file: std::path::PathBuf,
    },
    #[error("--zk: this is the path of --master; give the framework a path of its own")]
    MastersPath,
    /// The instance has the default name, and the state has another.
    #[error(
        "the state belongs to the framework {0:?}. If that is this framework, pass --framework-name {0}, or rename it \
         with --reset-setting framework-name. Otherwise correct --dir or --zk"
    )]
    OtherName(String),
    /// A restore has created the store, and not filled it.
    #[error("a restore of the framework's state has not finished; run `proffer backup restore` again")]
    RestoreUnfinished,
    /// The term ended, and the store cannot be read again.
    #[error("the store cannot be opened again after a term ended")]
    Lost(#[source] coordination::Error),
    /// What is stored cannot be read.
    #[error("the stored state cannot be read")]
    Stored(#[source] Cause),
    /// The framework cannot run.
    #[error("the framework cannot run")]
    Framework(#[source] proffer_framework::Error),
    /// It cannot speak HTTP to others.
    #[error("the HTTP client cannot be created")]
    Http(#[source] reqwest::Error),
}

impl Error {
    #[must_use]
    pub fn is_usage(&self) -> bool {
        use proffer_framework::Error as Framework;
        match self {
            Self::Listen(_) | Self::Advertise(_) | Self::Join(_) | Self::Store { .. } => true,
            Self::StateMissing { .. } | Self::RestoreUnfinished | Self::MastersPath | Self::OtherName(_) => true,
            Self::Framework(error) => matches!(
                error,
                Framework::Role(_) | Framework::Address { .. } | Framework::Election { .. } | Framework::IdFile { .. }
            ),
            Self::Lost(_) | Self::Stored(_) | Self::Http(_) => false,
        }
    }
}
