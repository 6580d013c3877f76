//! The names by which a job refers to the policy. Slurm's commands send them as labels, which earlier releases know too.

use super::{InvalidSpec, Spec};

/// The longest list of partitions, and the longest other name, in bytes.
const BYTES_MAX: usize = 1024;

/// The most kinds of licences that a job may request.
const LICENSES_MAX: usize = 100;

impl Spec {
    /// Its partition, or several with commas.
    #[must_use]
    pub fn partition(&self) -> Option<&str> {
        self.field_or_label(self.partition.as_deref(), "partition")
    }

    /// Each of the partitions in which it may run.
    pub fn partitions(&self) -> impl Iterator<Item = &str> {
        self.partition().into_iter().flat_map(|list| list.split(',')).map(str::trim).filter(|name| !name.is_empty())
    }

    #[must_use]
    pub fn account(&self) -> Option<&str> {
        self.field_or_label(self.account.as_deref(), "account")
    }

    #[must_use]
    pub fn qos(&self) -> Option<&str> {
        self.field_or_label(self.qos.as_deref(), "qos")
    }

    #[must_use]
    pub fn reservation(&self) -> Option<&str> {
        self.field_or_label(self.reservation.as_deref(), "reservation")
    }

    /// All four, each with its kind.
    pub fn names(&self) -> [(&'static str, Option<&str>); 4] {
        [
            ("partition", self.partition()),
            ("account", self.account()),
            ("qos", self.qos()),
            ("reservation", self.reservation()),
        ]
    }

    fn field_or_label<'a>(&'a self, field: Option<&'a str>, label: &str) -> Option<&'a str> {
        field.or_else(|| self.label(label)).filter(|name| !name.is_empty())
    }

    /// Sets `partition`, `account`, `qos` or `reservation`: as a label if the job has labels, otherwise as the field.
    pub fn set_name(&mut self, kind: &str, name: String) {
        let field = match kind {
            "partition" => &mut self.partition,
            "account" => &mut self.account,
            "qos" => &mut self.qos,
            "reservation" => &mut self.reservation,
            _ => return,
        };
        match &mut self.slurm {
            Some(slurm) => {
                *field = None;
                slurm.labels.insert(kind.to_owned(), name);
            }
            None => *field = Some(name),
        }
    }

    pub(super) fn check_names(&self) -> Result<(), InvalidSpec> {
        let fields = [
            ("partition", &self.partition),
            ("account", &self.account),
            ("qos", &self.qos),
            ("reservation", &self.reservation),
        ];
        let names = fields.into_iter().filter_map(|(field, name)| Some((field, name.as_ref()?)));
        let mut names = names.chain(self.licenses.keys().map(|name| ("licenses", name)));
        if let Some((field, _)) = names.find(|(_, name)| name.len() > BYTES_MAX || name.contains(char::is_control)) {
            let message = format!("must have at most {BYTES_MAX} bytes, and no control characters");
            return Err(InvalidSpec { field, message });
        }
        if self.licenses.len() > LICENSES_MAX {
            return Err(InvalidSpec { field: "licenses", message: format!("must have at most {LICENSES_MAX} names") });
        }
        Ok(())
    }
}
